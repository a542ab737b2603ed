/// A journal, and the limits under which its entries apply: together they say how the swarm stood earlier.
package struct ReplayableJournal: Sendable {
  let entries: any Journal
  let limits: TableLimits
  /// Set under a hub's memory limit. It holds the reader's reservation for as long as this value lives.
  let memory: ReplayMemory?

  init(entries: any Journal, limits: TableLimits = TableLimits(), memory: ReplayMemory? = nil) {
    self.entries = entries
    self.limits = limits
    self.memory = memory
  }

  /// The next entries up to revision `limit`, once there is memory to decode them. It is empty at the end.
  func page(
    after revision: Revision, upTo limit: Revision = .max, entryLimit: Int = SwarmState.pageEntries,
    byteLimit: Int = SwarmState.pageBytes
  ) async throws(SwarmError) -> [JournalEntry] {
    let page: [JournalEntry]
    do {
      page = try await entries.read(
        after: revision, entryLimit: Int(min(Int64(entryLimit), limit - revision)),
        byteLimit: memory == nil ? byteLimit : ReplayMemory.pageBytes)
    } catch {
      throw SwarmError(error)
    }
    if page.isEmpty {
      memory?.settle()
    } else {
      try await memory?.prepare(toDecode: page.reduce(0) { $0 + $1.payload.count })
    }
    return page
  }
}

extension SwarmState {
  /// The swarm as it stood at a revision. Costs the newest checkpoint before it, and the entries from there.
  static func past(of journal: ReplayableJournal, at revision: Revision) async throws(SwarmError) -> SwarmState {
    try await journal.memory?.prepareForState()
    var past = try await loading(from: journal.entries, upTo: revision, limits: journal.limits, memory: journal.memory)
    try await past.replay(journal.entries, upTo: revision, memory: journal.memory)
    return past
  }

  /// The same; nil: history does not reach back to that any more.
  static func kept(by journal: ReplayableJournal, at revision: Revision) async throws(SwarmError) -> SwarmState? {
    do throws(SwarmError) { return try await past(of: journal, at: revision) } catch .trimmed { return nil }
  }
}
