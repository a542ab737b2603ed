import MoaiCRDT

/// What a write or a completion does to tasks in the same entry: it adds some, or finishes a step (rule §9.30).
package struct TaskEffects: Sendable, Hashable {
  package struct Step: Sendable, Hashable {
    package let name: String
    /// Nil for a spawn, whose value is the IDs of the added tasks.
    package let value: StateValue?
    /// How long the step's function ran.
    package var milliseconds: Int64
    /// See ``StepRecord/handles``.
    package var handles: [String]

    package init(name: String, value: StateValue?, milliseconds: Int64 = 0, handles: [String] = []) {
      (self.name, self.value, self.milliseconds, self.handles) = (name, value, milliseconds, handles)
    }

    var kind: StepRecord.Kind { value == nil ? .spawn : .step }

    func record(endedAt time: Int64) -> StepRecord {
      var step = StepRecord(name, kind, startedAt: max(0, time) - milliseconds)
      (step.endedAt, step.value, step.handles) = (time, value, handles)
      return step
    }
  }

  package var tasks: [TaskSpecification]
  /// Only a write under a task's lease can have one.
  package let step: Step?
  /// The epoch of the new tasks' IDs. The swarm sets it for the journal.
  package var epoch = Epoch(0)

  /// Nil if there is no effect.
  package init?(tasks: [TaskSpecification], step: Step? = nil) {
    guard !tasks.isEmpty || step != nil else { return nil }
    (self.tasks, self.step) = (tasks, step)
  }

  package init(step: Step, tasks: [TaskSpecification]) { (self.tasks, self.step) = (tasks, step) }

  /// The field of a request that has the tasks.
  var tasksField: UTF8String { step?.kind == .spawn ? "children" : "tasks" }

  /// The effects without what may differ between a request and its retry.
  var untimed: TaskEffects {
    let tasks = tasks.map(\.untraced)
    guard var step else { return TaskEffects(tasks: tasks) ?? self }
    step.milliseconds = 0
    return TaskEffects(step: step, tasks: tasks)
  }

  /// The new tasks, if the entry has this revision.
  package func made(at revision: Revision) -> [(id: TaskID, specification: TaskSpecification)] {
    tasks.enumerated().map { (TaskID(epoch: epoch, revision: revision, index: $0), $1) }
  }

  /// - Parameter task: the task of the request's lease.
  func check(under task: TaskID?) throws(SwarmError) {
    if let step, let task { try check(step, of: task) }
    guard !tasks.isEmpty else { return }
    do throws(SwarmError) {
      try tasks.reduce(into: TaskPlan()) { $0.add($1) }.check()
      for (index, added) in tasks.enumerated() { try added.agent?.checkIsMember("/tasks/\(index)/assigned_to") }
    } catch {
      guard case .invalid(let field, let problem) = error else { throw error }
      throw .invalid(field: "/\(tasksField)\(field.dropFirst("/tasks".count))", problem)
    }
  }

  private func check(_ step: Step, of task: TaskID) throws(SwarmError) {
    try StepRecord.check(name: step.name)
    for (index, name) in step.handles.enumerated() { try StepRecord.check(name: name, field: "/handles/\(index)") }
    try TaskCommand.check(delay: step.milliseconds, field: "/elapsed_ms")
    do { try ValueLimits().check(step.value ?? .null) } catch {
      if case .encodedBytes = error { throw .refused(.step(StepRefusal(.tooLarge, step.name, of: task))) }
      throw .invalid(field: "/value", "\(error)")
    }
  }

  /// The fields of a request, which a log shows too.
  var fields: WireFields {
    var fields = WireFields(["name": step.map { StateValue($0.name) }, "value": step?.value])
    if let step, step.milliseconds > 0 { fields.add("elapsed_ms", .int(step.milliseconds)) }
    if let step, !step.handles.isEmpty { fields.add("handles", .array(step.handles.map { StateValue($0) })) }
    if !tasks.isEmpty || step?.kind == .spawn { fields.add(tasksField, .array(tasks.map(\.json))) }
    return fields
  }

  var summary: String {
    let added = tasks.isEmpty ? nil : "add \(tasks.count) \(tasks.count == 1 ? "task" : "tasks")"
    return [step.map { "step \($0.name)" }, added].compactMap(\.self).joined(separator: "; ")
  }
}

// MARK: - Binary form

extension TaskEffects {
  func encode(into writer: inout ByteWriter) {
    writer.fixed64(epoch.rawValue)
    writer.list(tasks) { $0.encode(into: &$1) }
    guard let step else { return writer.byte(0) }
    writer.byte(step.handles.isEmpty ? 1 : 2)
    writer.string(step.name)
    writer.optionalValue(step.value)
    writer.signed(step.milliseconds)
    if !step.handles.isEmpty { writer.list(step.handles) { $1.string($0) } }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    epoch = Epoch(try reader.fixed64("effects.epoch"))
    tasks = try reader.list("effects.tasks", TaskSpecification.init(from:))
    switch try reader.byte("effects.step") {
    case 0: step = nil
    case let tag where tag <= 2:
      let name = try reader.string("step.name", limit: StepRecord.nameBytes)
      let (value, milliseconds) = (try reader.optionalValue("step.value"), try reader.signed("step.ms"))
      let handles = tag == 2 ? try StepRecord.handles(from: &reader) : []
      step = Step(name: name, value: value, milliseconds: milliseconds, handles: handles)
    case let tag: throw reader.failure(.malformed("\(tag) is not a form of a step"), "effects.step")
    }
    guard tasks.count <= TaskID.indexLimit, !tasks.isEmpty || step != nil,
      TaskCommand.pauseRange ~= step?.milliseconds ?? 0
    else { throw reader.failure(.malformed("has no effect, or exceeds a limit"), "effects") }
  }

  /// Whether an entry with this command can have the effects.
  func fits(_ command: Command) -> Bool {
    switch command {
    case .task(.write, _): true
    case .task(.complete, _), .state(.write): step == nil
    default: false
    }
  }
}

extension Entry.Action {
  package var taskEffects: TaskEffects? { if case .write(_, let terms) = self { terms.effects } else { nil } }
}

extension Command {
  var isCompletion: Bool { if case .task(.complete, _) = self { true } else { false } }
}
