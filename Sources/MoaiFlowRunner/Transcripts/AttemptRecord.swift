import MoaiCRDT
package import MoaiFlow

/// The progress of one attempt at a task, or of one draft of a plan.
package struct AttemptRecord: Equatable, Sendable {
  /// Such as `r12`.
  package var id = ""
  package var title: String
  package var task: String?
  package var taskNumber: Int64?
  /// The name of the ``AgentChoice``.
  package var driver = ""
  /// The agent that holds the task, and receives messages for the attempt.
  package var runner = ""
  package var phase = AttemptPhase.starting
  /// Milliseconds since 1970.
  package var startedAt: Int64 = 0
  package var phaseStartedAt: Int64 = 0
  package var endedAt: Int64?
  /// When the attempt joined the landing queue. Nil while it is not in the queue.
  package var queuedAt: Int64?
  /// Nil while the attempt is active.
  package var outcome: String?
  package var commit: String?
  /// The ID under which the attempt's work is saved, if it does not land.
  package var savedAs: String?
  package var cost = Cost()
  /// The first requests that the permissions denied.
  package var denied: [String] = []

  package var isActive: Bool { outcome == nil }
  package var json: StateValue { AttemptRecord.form.json(of: self) }

  static let form = JSONRecord<AttemptRecord>(.field("title", \.title, .string), .optional("state", \.state, .word)) {
    title, _ in
    AttemptRecord(title: title)
  }
  .adding(\.id) { .field("id", $0, .string) }
  .adding(\.task) { .nullable("task_id", $0, .string) }
  .adding(\.taskNumber) { .nullable("task_number", $0, .integer) }
  .adding(\.driver) { .field("driver", $0, .string) }
  .adding(\.runner) { .field("runner", $0, .string) }
  .adding(\.phase) { .field("phase", $0, .word) }
  .adding(\.outcome) { .nullable("outcome", $0, .string) }
  .adding(\.commit) { .nullable("commit", $0, .string) }
  .adding(\.savedAs) { .optional("saved_as", $0, .string) }
  .adding(\.startedAt) { .field("started_at", $0, .instant) }
  .adding(\.phaseStartedAt) { .field("phase_started_at", $0, .instant) }
  .adding(\.endedAt) { .nullable("ended_at", $0, .instant) }
  .adding(\.queuedAt) { .nullable("queued_at", $0, .instant) }
  .adding(\.denied) { .field("denied", $0, .list(.string), else: []) }
  .adding(\.cost) { .all(of: $0, Cost.form) }

  /// Optional only because the files of release 0.3.0 lack it.
  private var state: AttemptPhase.State? { phase.state }
}

/// One line of an attempt's transcript file.
package struct TranscriptEntry: Equatable, Sendable {
  package enum Kind: String, CaseIterable, Sendable {
    /// What the runner sent to the agent.
    case prompt
    /// What the agent said.
    case text
    case tool, output, denied
    /// A person's message to the agent.
    case message
    /// What the runner did.
    case note
    /// The output of the check, the setup command or a hook.
    case check
    /// The changes of a candidate.
    case diff
  }

  package let kind: Kind
  package let text: String

  package init(_ kind: Kind, _ text: String) { (self.kind, self.text) = (kind, text) }

  package init?(_ json: StateValue) {
    guard let kind = Kind(rawValue: json.at("kind").string) else { return nil }
    self.init(kind, json.at("text").string)
  }
}
