import MoaiFlow

extension Swarm {
  /// Runs a request. If a check or a bound refuses it, the error lists the failed parts as they are now.
  nonisolated func listingFailedParts<Result>(of writes: [WriteRequest], _ body: () async throws -> Result) async throws
    -> Result
  {
    do { return try await body() } catch {
      let problem = Problem(any: error)
      guard problem.refusal != nil else { throw error }
      throw await addingFailedParts(of: writes, to: problem)
    }
  }

  nonisolated func addingFailedParts(of writes: [WriteRequest], to problem: Problem) async -> Problem {
    guard let refusal = problem.refusal else { return problem }
    let parts = await failedParts(of: writes, after: refusal)
    var problem = problem
    if !parts.isEmpty { problem.members.append(("failed", .array(parts.map(FailedPart.form.json)))) }
    return problem
  }
}
