import MoaiCRDT

/// Selects journal entries. An entry must meet all conditions that are set.
package struct LogFilter: Sendable, Hashable {
  package enum Kind: String, Sendable, CaseIterable {
    /// Entries that lost an edit to a concurrent write, or were rejected because of a key's value or a reservation.
    case conflict
    /// Entries that sent messages.
    case message
  }

  /// The entry's author, or the agent that it declared failed or recovered.
  package var agent: AgentID?
  /// A task that the entry changed.
  package var task: TaskID?
  /// A key that the entry changed. For a conflict, it can also be a key whose write lost or was refused.
  package var key: StateKey?
  package var kind: Kind?
  /// The first and last time of the append, in milliseconds since 1970.
  package var from: Int64?
  package var until: Int64?
  /// Whether patches keep the form in which they are stored, which can change parts of lines.
  package var keepsTextSteps = false

  package init(kind: Kind? = nil) { self.kind = kind }

  /// The conditions that the history index can answer, with the one that usually has the fewest entries first.
  var subjects: [HistorySubject] {
    [task.map(HistorySubject.task), kind.map { .kind($0) }, key.map { .key($0) }, agent.map { .agent($0) }]
      .compactMap(\.self)
  }

  func includes(time: Int64) -> Bool { time >= from ?? .min && time <= until ?? .max }

  /// The query parameters of the `log` route.
  package var query: [(String, String?)] {
    [
      ("agent", agent?.description), ("task", task?.description), ("key", key?.description), ("kind", kind?.rawValue),
      ("from", from.map { Timestamp(milliseconds: $0).rfc3339 }),
      ("until", until.map { Timestamp(milliseconds: $0).rfc3339 }),
    ]
  }
}

/// Reads a journal forwards, from the entry after a revision.
package struct LogReader: Sendable {
  private var replay: JournalReplay
  private let since: Revision
  private let filter: LogFilter
  private let subjects: [HistorySubject]
  package let memory: ReplayMemory?
  /// The stored size of the entry that ``next()`` has returned last.
  package private(set) var entryBytes = 0

  /// - Parameter revision: nil starts at the oldest entry that is kept.
  package init(_ journal: any Journal, after revision: Revision?, filter: LogFilter, memory: ReplayMemory? = nil)
    async throws(SwarmError)
  {
    replay = try await JournalReplay(journal, after: revision, memory: memory)
    self.memory = memory
    (since, self.filter, subjects) = (revision ?? 0, filter, filter.subjects)
  }

  /// The next entry, and whether the filter selects it. Nil at the end of the journal, to which more may be added.
  package mutating func next() async throws(SwarmError) -> (item: LogPage.Item, isSelected: Bool)? {
    while let step = try await replay.next() {
      guard step.stored.revision > since else { continue }
      var isSelected = filter.includes(time: step.stored.appendedAt)
      if isSelected, !subjects.isEmpty {
        let effects = EntryEffects(step.entry, step.applied, in: replay.state)
        isSelected = subjects.allSatisfy { [filter] subject in
          if filter.kind == .conflict, case .key(let key) = subject, step.entry.stateKeys.contains(key) { return true }
          return !effects.records(about: subject).isEmpty
        }
      }
      var item = LogPage.Item(
        revision: step.stored.revision, appendedAt: step.stored.appendedAt, entry: step.entry,
        outcome: step.applied.outcome)
      for key in isSelected && !filter.keepsTextSteps ? item.keysWithTextSteps : [] {
        item.addWholeLines(of: key, after: replay.state.reading(of: key)?.value)
      }
      entryBytes = step.stored.payload.count
      return (item, isSelected)
    }
    return nil
  }
}

extension Command {
  /// The messages that the command sends.
  var messages: [OutgoingMessage] {
    switch self {
    case .message(.send(let messages), _): messages
    case .task(let command, _): command.messages
    default: []
    }
  }
}

extension Outcome {
  /// See ``LogFilter/Kind/conflict``.
  var isConflict: Bool {
    func overwrites(_ key: KeyResult) -> Bool { !key.overwrote.isEmpty || key.document?.dropped.isEmpty == false }
    switch result {
    // Its writer tries again by itself.
    case _ where result.isOvertaken: return false
    case .refused(.document(.conflict(let merge))): return merge.id != nil
    case .replica(.kept), .refused(.copy(.invalidEdit)), .refused(.document(.hasSiblings)): return true
    case .refused(.state), .refused(.replica), .refused(.reservation(.taken)), .refused(.task(.changedSince)):
      return true
    case .state(let outcome), .replica(.merged(let outcome)):
      return outcome.onlyKey.map(overwrites) ?? outcome.keys.contains(where: overwrites)
    case .task(.completed(_, let keys)): return keys.contains(where: overwrites)
    case .consensus(.voted(_, .decided(let verdict))), .consensus(.decided(_, let verdict)):
      return verdict.isApplied == false || verdict.decision == .timeout && verdict.isApplied == true
    default: return false
    }
  }
}
