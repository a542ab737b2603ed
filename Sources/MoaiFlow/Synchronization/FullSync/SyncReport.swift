public import MoaiCRDT

/// A full sync's request for an agent's value of a key.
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

/// An agent's answer to a full sync.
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
  /// Set for an agent that was registered with `holding:`. It stays in this process, and equality ignores it.
  var isHeld = false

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

extension SyncResponse {
  public static func == (left: Self, right: Self) -> Bool {
    left.base == right.base && left.content == right.content && left.timestamp == right.timestamp
  }

  public func hash(into hasher: inout Hasher) {
    hasher.combine(base)
    hasher.combine(content)
  }
}

/// The result of a full sync.
public struct SyncReport: Sendable, Hashable {
  /// One agent's answer, and what became of it.
  public struct Contribution: Sendable, Hashable {
    @nonexhaustive(warn)
    public enum Fate: Sendable, Hashable {
      /// Written at this revision.
      case merged(Revision)
      /// The journal had it already.
      case alreadyThere
      /// The key exists, and the answer has no base, so the sync cannot tell what the agent has changed.
      ///
      /// For an agent that was registered with `holding:`, the changes that the sync could tell are merged anyway.
      case withoutBase
      case refused(String)
      /// The write failed after other answers were written. The text says why.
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
  /// The answers that differ from each other, or that conflict with writes that their agents had not seen.
  public let conflicts: [Contribution]
  public let contributions: [Contribution]
  /// The writes that the sync has overwritten, with their authors.
  public let discarded: [Overwritten]
  /// The key after the sync. Nil if it is absent.
  public let result: StateReading?
  /// The revision that the swarm had reached afterwards.
  public let revision: Revision
  public let duration: Duration
  public internal(set) var copies: [Copy] = []
  /// The edits of the key's open copies that were lost or rejected since the previous sync.
  public internal(set) var lost: [LostEdit] = []
}
