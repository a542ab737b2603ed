import MoaiCRDT

extension Swarm {
  /// Reads the entries before a revision, newest first. Nil starts at the latest entry.
  ///
  /// The history index supplies the outcomes, so a page costs no replay, however old it is.
  package nonisolated func log(
    before: RevisionReference?, matching filter: LogFilter, limit: Int
  ) async throws(SwarmError) -> LogPage {
    let page = try await drive(
      HistoryOperation<LogPage> { swarm throws(SwarmError) in
        let reader = try swarm.logReader(filter, before: before)
        return .find { journal async throws(SwarmError) in try await reader.page(limit: limit, in: journal) }
      })
    return filter.keepsTextSteps ? page : try await addingWholeLines(to: page)
  }
}

extension SwarmMachine {
  func logReader(_ filter: LogFilter, before: RevisionReference?) throws(SwarmError) -> BackwardLog {
    let last = if let before { try resolve(before, field: "/before") - 1 } else { core.revision }
    return BackwardLog(
      filter: filter, revisions: (horizon + 1)..<max(horizon, last) + 1, indexer: options.historyIndexer)
  }
}
