import MoaiCRDT

extension SwarmMachine {
  func history(_ query: HistoryQuery) throws(SwarmError) -> OperationStep<Answer> {
    let snapshot = snapshot(of: query.key)
    let searched = query.combinesRuns ? HistorySearch.runLimit : nil
    return try history(of: .key(query.key), limit: query.limit, searching: searched, before: query.before) {
      record throws(DecodingFailure) in
      try record.changes()
    } finish: { [documentCache, indexer = options.historyIndexer] indexed, journal throws(SwarmError) in
      let found = try await indexed.addingContent(of: query.key, from: journal)
      let versions = DocumentVersions(snapshot: snapshot, journal: journal.entries, cache: documentCache) {
        revision throws(SwarmError) in
        try await PastKey(snapshot: snapshot, revision: revision, journal: journal, indexer: indexer).value()
      }
      let page = try await versions.completing(found, for: query)
      let changes = page.items.map { item in
        var change = item
        change.patch = item.documentPatch?.changes ?? []
        change.documentPatch = nil
        return change
      }
      return .history(
        HistoryPage(key: query.key, changes: changes, next: page.next, horizon: page.horizon, revision: page.head))
    }
  }
}
