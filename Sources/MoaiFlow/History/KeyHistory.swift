public import MoaiCRDT

/// Asks who changed a key, when, and how (rule §6.1).
public struct HistoryQuery: Sendable, Hashable {
  public var key: StateKey
  /// Changes in one page at most; those of one entry stay together. A page also ends after some 4 MiB.
  public var limit: Int
  /// Only changes before this revision; nil: from the newest on.
  public var before: RevisionReference?

  public init(_ key: StateKey, limit: Int = 50, before: RevisionReference? = nil) {
    self.key = key
    self.limit = limit
    self.before = before
  }
}

/// The changes of a key, newest first, across its incarnations. What was refused, or wrote what was there already,
/// changed nothing and is not here.
public struct HistoryPage: Sendable, Hashable {
  public struct Change: Sendable, Hashable {
    public let revision: Revision
    public let agent: AgentID
    /// The host that acted for the agent.
    public let via: AgentID?
    public let timestamp: Timestamp
    public let type: CRDTType
    /// How many entries had changed the key in this incarnation, this one included.
    public let version: Int64
    /// Whether the key came into being with this change.
    public let isCreation: Bool
    /// What turns the value before into the value after.
    public let content: StateChange.Content
    /// What was taken back, if the change is a rewind.
    public let rewind: RewindTarget?
  }

  public let key: StateKey
  public let changes: [Change]
  /// What to give as `before` for the page after this one; nil: this is the last that can be read.
  public let next: Revision?
  /// Changes up to here can no longer be read.
  public let horizon: Revision
  /// How far the swarm had come.
  public let revision: Revision
}

extension SwarmMachine {
  /// Pages of a history hold at most this many changes.
  private static let historyLimit = 1_000

  /// Costs a replay of the journal up to the newest change in the page, and the memory of another swarm beside the page.
  func history(_ query: HistoryQuery) throws(SwarmError) -> OperationStep<Answer> {
    guard query.limit > 0 else { throw .invalid(field: "/limit", "must be at least 1, not \(query.limit)") }
    let (head, horizon) = (core.revision, horizon)
    let end = if let before = query.before { try resolve(before, field: "/before") - 1 } else { head }
    return .find { journal async throws(SwarmError) in
      var reader = HistoryReader(key: query.key, limit: min(query.limit, SwarmMachine.historyLimit))
      if end > horizon { try await reader.read(journal, from: horizon, through: end) }
      return .history(reader.page(horizon: horizon, head: head))
    }
  }
}

/// Gathers the newest changes of one key on the way through a journal: whole entries, so that none is cut by the end of a page.
struct HistoryReader {
  let key: StateKey
  let limit: Int
  /// Bytes of the changes in a page, about; the newest entry is there whatever it has. Raising it costs the hub memory for
  /// everybody who asks.
  static let pageBytes = 4 << 20

  /// From `first` on, those that the page has, with their bytes.
  private var changes: [(change: HistoryPage.Change, bytes: Int)] = []
  private var first = 0
  private var bytes = 0
  private var droppedBytes = 0
  /// Whether there are older ones.
  private var isCut = false

  init(key: StateKey, limit: Int) {
    self.key = key
    self.limit = limit
  }

  mutating func read(
    _ journal: ReplayableJournal, from horizon: Revision, through end: Revision
  ) async throws(SwarmError) {
    var walk = JournalWalk(journal, from: try await SwarmState.past(of: journal, at: horizon), through: end)
    var wasAbsent = !walk.state.isAlive(key)
    while let step = try await walk.next() {
      let applied = walk.apply(step)
      for change in applied.changes where change.key == key {
        let isAbsent = if case .deleted = change.content { true } else { false }
        append(change, step, wasAbsent: wasAbsent, walk.state)
        wasAbsent = isAbsent
      }
    }
  }

  func page(horizon: Revision, head: Revision) -> HistoryPage {
    let newest = changes[first...].reversed().map(\.change)
    return HistoryPage(
      key: key, changes: newest, next: isCut ? newest.last?.revision : nil, horizon: horizon, revision: head)
  }

  /// Lets the oldest entries go that have no room beside the newer ones.
  private mutating func dropSurplus() {
    while changes.count - first > limit || bytes > HistoryReader.pageBytes {
      let oldest = changes[first].change.revision
      guard let next = changes[first...].firstIndex(where: { $0.change.revision != oldest }) else { return }
      let dropped = changes[first..<next].reduce(0) { $0 + $1.bytes }
      (bytes, droppedBytes) = (bytes - dropped, droppedBytes + dropped)
      (first, isCut) = (next, true)
    }
    // Not each time, since the others move.
    guard first > limit || droppedBytes > HistoryReader.pageBytes else { return }
    changes.removeSubrange(..<first)
    (first, droppedBytes) = (0, 0)
  }

  private mutating func append(
    _ change: StateChange, _ step: JournalWalk.Step, wasAbsent: Bool, _ state: SwarmState
  ) {
    var rewind: RewindTarget?
    if case .state(.rewind(let command)) = step.entry.command, change.agent == step.entry.author {
      rewind = command.target
    }
    let slot = state.state.keys.slot(of: key)
    let item = HistoryPage.Change(
      revision: step.revision, agent: change.agent, via: change.agent == step.entry.author ? step.entry.via : nil,
      timestamp: change.timestamp, type: change.type,
      version: slot.map { state.state.keys[$0].record.header.version } ?? 0, isCreation: wasAbsent,
      content: change.content, rewind: rewind)
    changes.append((item, change.approximateSize))
    bytes += change.approximateSize
    dropSurplus()
  }
}

extension SwarmState {
  /// Whether the key is there.
  func isAlive(_ key: StateKey) -> Bool {
    state.keys.slot(of: key).map { !state.keys[$0].record.isDeleted } ?? false
  }
}
