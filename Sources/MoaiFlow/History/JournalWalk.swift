/// Goes through a journal entry by entry and lets its user look at the state before and after each.
///
/// One page of entries is in memory, and the swarm as it stood after the entry applied last.
struct JournalWalk {
  private static let pageEntries = 1_000
  private static let pageBytes = 8 << 20

  private(set) var state: SwarmState
  private let journal: ReplayableJournal
  private let end: Revision
  private var page: ArraySlice<JournalEntry> = []

  /// Begins after the state's revision and ends with the entry at `end`.
  init(_ journal: ReplayableJournal, from state: SwarmState, through end: Revision) {
    self.journal = journal
    self.state = state
    self.end = end
  }

  /// The next entry, which ``apply(_:)`` must be given before the one after it; nil behind the last.
  mutating func next() async throws(SwarmError) -> Step? {
    guard state.revision < end else { return nil }
    if page.isEmpty {
      page = try await journal.page(
        after: state.revision, upTo: end, entryLimit: JournalWalk.pageEntries, byteLimit: JournalWalk.pageBytes)[...]
    }
    guard let stored = page.popFirst() else {
      throw .corrupt(revision: state.revision + 1, "the entry is missing")
    }
    return Step(stored: stored, entry: try stored.entry(after: state.revision))
  }

  mutating func apply(_ step: Step) -> SwarmState.Applied {
    state.apply(
      step.entry, revision: step.stored.revision, appendedAt: step.stored.appendedAt,
      payloadHash: step.stored.payload.stableHash)
  }

  struct Step {
    let stored: JournalEntry
    let entry: Entry

    var revision: Revision { stored.revision }
  }
}

extension SwarmState.Applied {
  /// Whether the entry's writes were made, just now.
  var hasWritten: Bool {
    !outcome.isRepeat && (decidedWrites != nil || outcome.result.facet?.hasWritten == true)
  }
}

extension Entry {
  /// The keys that the entry is about, each once, in order.
  var stateKeys: [StateKey] {
    if case .state(.rewind(let rewind)) = command { return rewind.effects.map(\.key) }
    return writes.stateKeys
  }

  var writes: [KeyWrite] {
    switch action {
    case .command(let command), .write(let command, _): command.facet.writes
    case .conflict(let conflict): conflict.checks
    case .copies, .settingsChange, .failedCheck, .failedBound, .questionPrune, .submission, .approval, .selectiveClaim,
      .erasure, .notificationClaim,
      .agentSweep:
      []
    }
  }
}

extension [KeyWrite] {
  /// The keys that they are about, each once, in order.
  var stateKeys: [StateKey] {
    if count == 1 { return [self[0].key] }
    var seen: Set<StateKey> = []
    return map(\.key).filter { seen.insert($0).inserted }
  }
}
