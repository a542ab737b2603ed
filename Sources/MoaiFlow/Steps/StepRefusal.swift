import MoaiCRDT

/// Why a step or a wait of a task was refused. A worker does not retry a task after this error.
public struct StepRefusal: Error, Sendable, Hashable {
  /// New cases go at the end, because a case's position is stored.
  @nonexhaustive
  public enum Reason: String, Sendable, Hashable, CaseIterable {
    /// The task has used the name for another kind of step.
    case otherKind = "other_kind"
    /// The task's payload cannot change, because the step was computed from it.
    case payloadChanged = "payload_changed"
    /// Something that this run did outside a step would happen again after the wait.
    case wouldRepeat = "would_repeat"
    case tooMany = "too_many"
    /// The step's value is too large.
    case tooLarge = "too_large"
    /// The values of all the task's steps are too large.
    case tooMuchData = "too_much_data"
    case unknown
    /// The step is stored already. Callers get the stored step instead of this error.
    case done
    /// The call is inside another step.
    case nested
    /// The run has used the name already.
    case repeatedName = "repeated_name"
    /// The lease is not that of a worker's handler.
    case outsideWorker = "outside_worker"
    /// The name has been answered for another text, other choices, another person or other writes.
    case otherQuestion = "other_question"
    /// An unnamed question or proposal differs from one that has taken effect. The step is that one's ID.
    case otherRequest = "other_request"
    /// The task has too many named questions.
    case tooManyNames = "too_many_names"
    /// The task has too many unnamed questions, proposals and tasks. The step is empty.
    case tooManyRequests = "too_many_requests"
    /// A person has answered, but the answer's change could not be made.
    case notApplied = "not_applied"
    /// The run has cancelled a wait, which could end before the next run.
    case abandonedWait = "abandoned_wait"
    /// The step has failed in an earlier run, and a later step may have compensated for that.
    case handledError = "handled_error"
  }

  public let reason: Reason
  public let task: TaskID
  /// The step's name.
  public let step: String
  /// What the reason refers to, such as the key that was written.
  let what: String?

  init(_ reason: Reason, _ step: String, of task: TaskID, what: String? = nil) {
    (self.reason, self.step, self.task, self.what) = (reason, step, task, what)
  }
}

extension StepRefusal: FacetRefusal, CustomStringConvertible {
  static let tag: UInt8 = 24
  static let codes: [String: RefusalStatus] = [
    "step_changed": .invalid, "would_repeat": .invalid, "too_many_steps": .invalid, "step_too_large": .tooLarge,
    "unknown_step": .invalid, "invalid_step": .invalid, "not_applied": .invalid,
  ]

  var refusal: Refusal { .step(self) }

  var code: String {
    switch reason {
    case .otherKind, .payloadChanged, .otherQuestion, .otherRequest, .handledError: "step_changed"
    case .wouldRepeat, .abandonedWait: "would_repeat"
    case .tooMany, .tooManyNames, .tooManyRequests: "too_many_steps"
    case .notApplied: "not_applied"
    case .tooLarge, .tooMuchData: "step_too_large"
    case .unknown: "unknown_step"
    case .done, .nested, .repeatedName, .outsideWorker: "invalid_step"
    }
  }

  public var description: String {
    let what = what ?? "something"
    return switch reason {
    case .otherKind:
      """
      task \(task) has stored '\(step)' as a step of the kind \(what); use another name, or retry the task with \
      --forget '\(step)'
      """
    case .payloadChanged:
      """
      step '\(step)' of task \(task) was computed from the old payload; to change the payload, add --forget '\(step)', \
      which runs that step and the later ones again
      """
    case .wouldRepeat:
      "task \(task) cannot wait at '\(step)', because its next run would repeat \(what); do that inside a step"
    case .abandonedWait:
      """
      task \(task) cannot wait at '\(step)', because it has cancelled the wait '\(what)', which could win the race in a \
      later run; give that wait its own time limit instead
      """
    case .handledError:
      """
      step '\(step)' of task \(task) failed in an earlier run, and does not run again because step '\(what)' has \
      handled the error; catch this error too, or retry the task with --forget '\(what)'
      """
    case .tooMany:
      "task \(task) has \(StepRecord.limit) steps, so '\(step)' was not stored; continue the work in a new task"
    case .tooLarge:
      """
      the value of step '\(step)' of task \(task) exceeds \(ValueLimits().encodedBytes >> 10) KiB; write it to a key \
      in the step's transaction, and return the key's name
      """
    case .tooMuchData:
      """
      with '\(step)', the steps of task \(task) would exceed \(StepRecord.taskBytes >> 20) MiB; write large values to \
      keys, or continue the work in a new task
      """
    case .unknown: "task \(task) has no step '\(step)'; 'moai-flow tasks show' lists its steps"
    case .done: "step '\(step)' of task \(task) is stored already; nothing was changed"
    case .nested: "'\(step)' of task \(task) is inside the step '\(what)'; call it before or after that step"
    case .repeatedName:
      "this run of task \(task) has already used the name '\(step)'; in a loop, add the index to the name"
    case .outsideWorker:
      "'\(step)' needs a worker, which runs task \(task) again after a wait; call it in the handler of tasks.work"
    case .otherQuestion:
      """
      '\(step)' of task \(task) was answered for another text, other choices, another person or other writes; ask under \
      a new name, or retry the task with --forget '\(what)'
      """
    case .otherRequest:
      """
      an earlier run of task \(task) made the question or proposal \(step), which has taken effect, and this run makes a \
      different one; build it from the value of a step, or retry the task with --forget \(step) to ask anyway
      """
    case .tooManyNames:
      """
      task \(task) has \(TaskRequest.nameLimit) named questions, so '\(step)' was not asked; use task.ask, which allows \
      \(StepRecord.limit), or continue the work in a new task
      """
    case .tooManyRequests:
      """
      task \(task) has made \(TaskRequest.limit) tasks, questions and proposals outside finished steps, so this one was \
      not made; make them in steps, or continue the work in a new task
      """
    case .notApplied:
      """
      the change for the answer '\(what)' to '\(step)' of task \(task) was not applied, for example because a value that \
      it read has changed; catch this error and ask under a new name, or retry the task
      """
    }
  }

  var members: WireFields {
    WireFields([
      "task_id": StateValue(task.description), "step": StateValue(step), "why": StateValue(reason.rawValue),
      "what": what.map { StateValue($0) },
    ])
  }

  init?(code: String, _ fields: WireObject) throws(WireError) {
    self.init(
      try fields.choice(required: "why", of: Reason.self), try fields.text("step").string,
      of: try fields.task("task_id"), what: fields.optional("what")?.stringValue)
  }

  func encode(into writer: inout ByteWriter) {
    writer.count(Reason.allCases.firstIndex(of: reason) ?? 0)
    writer.task(task)
    writer.string(step)
    writer.maybe(what) { $1.string($0) }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    let tag = try reader.varint("refusal.step")
    guard tag < Reason.allCases.count else {
      throw reader.failure(.malformed("\(tag) is not a refusal"), "refusal.step")
    }
    reason = Reason.allCases[Int(tag)]
    task = try reader.task("refusal.step.task")
    step = try reader.string("refusal.step.name")
    what = try reader.maybe("refusal.step.what") { reader throws(DecodingFailure) in
      try reader.string("refusal.step.what")
    }
  }
}
