public import MoaiCRDT

/// What a full sync asks an agent for.
public struct SyncRequest: Sendable, Hashable {
  /// Answers are matched by this id.
  public let id: CommandID
  public let key: StateKey
  /// How long the asker waits.
  public let timeout: Duration

  public init(id: CommandID, key: StateKey, timeout: Duration) {
    self.id = id
    self.key = key
    self.timeout = timeout
  }
}

/// What an agent has of a key (rule §5.2).
public struct SyncResponse: Sendable, Hashable {
  public enum Content: Sendable, Hashable {
    /// What the agent did since `base` and has not sent yet.
    case operations([StateOperation])
    /// The value as the agent has it.
    case value(StateValue)
    /// The agent has nothing that the journal does not have.
    case nothing
  }

  /// The revision that the agent had seen. Without it, only a share or the answer to a key's first sync is merged.
  public let base: RevisionReference?
  public let content: Content
  /// When the agent wrote its value. In a key's first sync, the newest value of a register or a map's field wins.
  public let timestamp: Timestamp?

  public init(base: RevisionReference?, _ content: Content) {
    self.init(base: base, content, timestamp: nil)
  }

  package init(base: RevisionReference?, _ content: Content, timestamp: Timestamp?) {
    self.base = base
    self.content = content
    self.timestamp = timestamp
  }

  /// The agent's own value of a key that the swarm does not have yet.
  public static func value(_ value: StateValue, at timestamp: Timestamp? = nil) -> SyncResponse {
    SyncResponse(base: nil, .value(value), timestamp: timestamp)
  }

  /// All that this agent has counted itself. It replaces the agent's earlier share of the counter, in any sync.
  public static func share(_ count: Int64) -> SyncResponse {
    SyncResponse(base: nil, .operations([.share(count)]))
  }

  /// The agent has nothing new.
  public static let nothing = SyncResponse(base: nil, .nothing)

  /// The count, if the response is only a share.
  package var share: Int64? {
    guard case .operations(let operations) = content, operations.count == 1, case .share(let count) = operations[0]
    else { return nil }
    return count
  }
}

/// What a full sync did (rule §5.1).
public struct SyncReport: Sendable, Hashable {
  /// A write of an agent that took part.
  public struct Contribution: Sendable, Hashable {
    @nonexhaustive(warn)
    public enum Fate: Sendable, Hashable {
      /// Written at this revision.
      case merged(Revision)
      /// The journal had it already.
      case alreadyThere
      /// It came without a base over an existing key: what it would have overwritten is unknown.
      case withoutBase
      case refused(String)
      /// Others were written, and then this one could not be; the text says why.
      case failed(String)
    }

    public let agent: AgentID
    public let content: SyncResponse.Content
    public let fate: Fate

    /// Why the answer was not merged. Nil if the swarm has it.
    public var reason: String? {
      switch fate {
      case .merged, .alreadyThere: nil
      case .refused(let reason), .failed(let reason): reason
      case .withoutBase:
        "the key already exists; send the cursor of your last read as base, or your own count of a counter as share"
      }
    }
  }

  /// A synchronized copy of the key that had neither closed nor expired.
  public struct Copy: Sendable, Hashable {
    public let id: ReplicaID
    public let agent: AgentID
    /// Why the copy is missing. Nil if it agrees.
    public let problem: MissingReason?

    /// Whether the copy has sent its earlier edits, and has confirmed the result.
    public var agrees: Bool { problem == nil }
  }

  public let key: StateKey
  public let asked: Int
  public let quorum: Int
  /// The agents that answered, followed by those whose connected copies all agree.
  public let responders: [AgentID]
  /// The agents that did not answer, or that have a copy that does not agree.
  public let missing: [AgentID: MissingReason]
  /// The answers that contradicted each other or writes that they had not seen; empty where there was no conflict.
  public let conflicts: [Contribution]
  public let contributions: [Contribution]
  /// Writes whose value is no longer shown, and whose they were.
  public let discarded: [Overwritten]
  /// The key afterwards; nil: absent.
  public let result: StateReading?
  /// The revision that the swarm had reached afterwards.
  public let revision: Revision
  public let duration: Duration
  public internal(set) var copies: [Copy] = []
  /// The edits of the key's open copies that were lost or rejected since the previous sync.
  public internal(set) var lost: [LostEdit] = []
}
