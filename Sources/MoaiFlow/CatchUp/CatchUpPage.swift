import MoaiCRDT

/// What concerns an agent and it has not acknowledged yet, the most urgent first (rule §5.5).
public struct CatchUpPage: Sendable, Hashable {
  public let items: [CatchUpItem]
  /// What the next call acknowledges: these were read.
  public let cursor: CatchUpCursor
  /// Whether there was no room for all.
  public let more: Bool
  /// The agent was away for longer than history is kept: keys may have gone that it is not told of.
  public let isIncomplete: Bool

  /// Bytes of one answer. Below that an item might not fit; raising it fills the context of whoever reads.
  package static let byteRange = 4_096...1_048_576
  public static let defaultBytes = 16 << 10
}

/// One thing that an agent should know, ready to be read.
public struct CatchUpItem: Sendable, Hashable {
  @nonexhaustive(warn)
  public enum Kind: String, Sendable, Hashable, CaseIterable {
    /// A task that it holds, or has lost: `{task_id, title?, payload, files?, token, expires_at}` or `{task_id, lost, payload}` with the reason.
    case lease
    /// A task that it gave to others and that has ended: `{task_id, state, payload, result?, agent_id?, reason?, revision}`.
    case task
    /// A proposal of its own, or one that it could vote on: `{id, decision, body, applied?, reason?, revision}`.
    case decision
    /// What came of a question that it put to a person:
    /// `{id, question, state, answer?, answered_by?, applied?, reason?, revision}`.
    case answer
    /// `{id, agent_id, body, algorithm, deadline, on_approval?, about?, fallback?}`: also what will be written, with a fallback even if
    /// the time runs out.
    case voteWanted = "vote_wanted"
    /// A message in its mailbox, which it does not take out: `{id, from, body, sent_at, reply_to?}`.
    case message
    /// A peer that has failed or left: `{agent_id, change, revision}`; or one that is silent and holds tasks:
    /// `{agent_id, change: "silent", silence_ms, holds: [{task_id, title}], waiting_tasks}`.
    case agent
    /// A key as it is now: `{state_key, value, crdt_type, agent_id, revision}` or `{state_key, deleted, revision}`.
    case state
  }

  public let kind: Kind
  /// Of a large field `NAME` there are `NAME_preview`, how it begins, and `NAME_bytes`, how many it has.
  public let content: StateObject

  package init(_ kind: Kind, _ content: StateObject) {
    self.kind = kind
    self.content = content
  }
}
