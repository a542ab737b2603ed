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
  func history(_ query: HistoryQuery) throws(SwarmError) -> OperationStep<Answer> {
    try history(of: .key(query.key), limit: query.limit, before: query.before) { record throws(DecodingFailure) in
      try record.changes()
    } finish: { page, _ in
      .history(
        HistoryPage(key: query.key, changes: page.items, next: page.next, horizon: page.horizon, revision: page.head))
    }
  }
}
