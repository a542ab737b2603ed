/// Runs large merges one at a time, so that they occupy at most one thread, and small writes keep the others.
package actor MergeLane {
  /// The size of a value, in bytes of JSON, above which its merge takes the lane.
  private static let largeBytes = 128 << 10
  private static let shared = MergeLane()

  package static func run<Result: Sendable, Failure>(
    bytes: Int, _ work: @Sendable () throws(Failure) -> Result
  ) async throws(Failure) -> Result {
    bytes > largeBytes ? try await shared.run(work) : try work()
  }

  private func run<Result: Sendable, Failure>(_ work: @Sendable () throws(Failure) -> Result) throws(Failure) -> Result
  {
    try work()
  }
}
