import MoaiCRDT
package import MoaiFlow

/// The summary of an attempt: one attempt at a task, or one draft of a plan.
package struct AttemptRecord: Equatable, Sendable {
  /// Such as `r12`.
  package var id = ""
  package var title: String
  package var task: String?
  package var taskNumber: Int64?
  /// The name of the ``AgentChoice``.
  package var driver: String
  /// The agent that holds the task, and receives messages for the attempt.
  package var runner: String
  package var phase = "starting"
  /// Milliseconds since 1970.
  package var startedAt: Int64 = 0
  package var phaseStartedAt: Int64 = 0
  package var endedAt: Int64?
  /// When the attempt joined the landing queue. Nil while it is not in the queue.
  package var queuedAt: Int64?
  /// Nil while the attempt is active.
  package var outcome: String?
  package var commit: String?
  package var usage = Usage()
  /// Whether a turn did not report its cost, so that ``usage`` is a lower bound.
  package var hasUnknownCost = false
  /// The first requests that the permissions denied.
  package var denied: [String] = []

  init(title: String, driver: String, runner: String) {
    (self.title, self.driver, self.runner) = (title, driver, runner)
  }

  package var isActive: Bool { outcome == nil }

  package var costText: String { (hasUnknownCost && usage != Usage() ? "at least " : "") + usage.description }

  package init?(_ json: StateValue) {
    guard let id = json.at("id").stringValue else { return nil }
    func time(_ name: String) -> Int64? { (try? Timestamp(rfc3339: json.at(name).string))?.milliseconds }
    self.init(title: json.at("title").string, driver: json.at("driver").string, runner: json.at("runner").string)
    (self.id, task, taskNumber) = (id, json.at("task_id").stringValue, json.at("task_number").intValue)
    (phase, outcome, commit) = (json.at("phase").string, json.at("outcome").stringValue, json.at("commit").stringValue)
    (startedAt, phaseStartedAt) = (time("started_at") ?? 0, time("phase_started_at") ?? 0)
    (endedAt, queuedAt) = (time("ended_at"), time("queued_at"))
    usage = Usage(
      microdollars: json.at("dollars").number.flatMap(Amount.microdollars),
      tokens: json.at("tokens").isNull ? nil : json.at("tokens").quantity)
    (hasUnknownCost, denied) = (json.at("has_unknown_cost") == true, json.at("denied").elements.map(\.string))
  }

  package var json: StateValue {
    func text(_ text: String?) -> StateValue { text.map { StateValue($0) } ?? .null }
    func time(_ milliseconds: Int64?) -> StateValue { text(milliseconds.map { Timestamp(milliseconds: $0).rfc3339 }) }
    return [
      "id": text(id), "title": text(title), "task_id": text(task),
      "task_number": taskNumber.map(StateValue.int) ?? .null,
      "driver": text(driver), "runner": text(runner), "phase": text(phase), "outcome": text(outcome),
      "commit": text(commit), "started_at": time(startedAt), "phase_started_at": time(phaseStartedAt),
      "ended_at": time(endedAt), "queued_at": time(queuedAt),
      "dollars": usage.microdollars.map { StateValue.double(Double($0) / 1e6) } ?? .null,
      "tokens": usage.tokens.map(StateValue.int) ?? .null, "has_unknown_cost": .bool(hasUnknownCost),
      "denied": StateValue(strings: denied),
    ]
  }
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
