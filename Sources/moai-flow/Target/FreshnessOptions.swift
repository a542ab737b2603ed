import ArgumentParser
import MoaiFlow

/// What an answer must have seen, for somebody who was told of a revision by another process.
struct FreshnessOptions: ParsableArguments {
  private static let longestWait = 24 * 60 * 60 * 1000

  @Option(help: "Wait until the swarm reaches this revision or cursor.")
  var atLeast: RevisionReference?

  @Option(help: "The timeout for --at-least, in milliseconds (default: 5000).")
  var waitMs: Int?

  func validate() throws {
    guard let waitMs else { return }
    guard atLeast != nil else { throw ValidationError("--wait-ms needs --at-least, the revision to wait for") }
    guard 0...FreshnessOptions.longestWait ~= waitMs else {
      throw ValidationError("--wait-ms must be between 0 and \(FreshnessOptions.longestWait)")
    }
  }

  /// Reads shared state of a swarm that another process may be writing.
  func reading<Result>(
    _ swarm: any SwarmTarget, _ body: (any StateAccess) async throws -> Result
  ) async throws -> Result {
    guard let atLeast else { return try await body(swarm.state) }
    return try await body(swarm.state.atLeast(atLeast, within: .milliseconds(waitMs ?? 5_000)))
  }
}
