import HTTPTypes
import MoaiCRDT
import MoaiFlow

// The requests with which a worker's handler stores steps and waits.
extension Route {
  private static let steppingTask = "\(swarm)/tasks/{task}"

  static let stepRoutes: [Route] = [
    Route(
      .get, "\(steppingTask)/steps", "List a task's steps, waits and children", needs: .read,
      answers: ResponseSchema(fields: TaskSteps.form.answered)
    ) { request, hub in
      let swarm = try await hub.swarm(of: request)
      return .json(TaskSteps.form.json(of: try await swarm.tasks.steps(of: try await request.task(in: swarm))))
    },
    Route(
      .post, "\(steppingTask)/steps",
      "Store a step's value with its writes, add children, open a wait, or ask a person",
      needs: .write, takes: StepRequest.fields, answers: ResponseSchema(fields: StepReceipt.form.answered)
    ) { request, hub in
      .json(StepReceipt.form.json(of: try await StepRequest(request, at: hub).perform()))
    },
    Route(
      .post, "\(steppingTask)/suspend", "Give a task back until one of its waits ends", needs: .write,
      takes: [.text("token").required, .list("waits", of: JSONForm<String>.string.schema).required, .author],
      answers: ResponseSchema(fields: SuspensionReceipt.form.answered)
    ) { request, hub in
      .json(SuspensionReceipt.form.json(of: try await StepRequest(request, at: hub).suspend()))
    },
  ]
}

/// A request under the lease of the task in its path.
private struct StepRequest {
  private static let waitFields: [JSONSchema.Field] = [
    .list("tasks", of: JSONForm<TaskID>.task.schema), .number("at_least"), .number("after_ms"), .text("proposal"),
    .number("sleep_ms"),
  ]
  static let fields: [JSONSchema.Field] = [
    .text("token").required, .text("name").required, .anything("value"), .list("writes", of: JSONSchema.write),
    .list("checks", of: JSONSchema.check), .tasks("tasks"), .number("elapsed_ms"), .tasks("children"),
    .texts("handles"),
    JSONSchema.Field(name: "wait", schema: JSONSchema.closed(waitFields)),
    JSONSchema.Field(
      name: "ask", schema: JSONSchema.closed(QuestionRequest.asked.filter { !["name", "task"].contains($0.name) })),
    .author,
  ]

  private let request: HubRequest
  private let body: WireObject
  private let author: Author
  private let swarm: Swarm
  private let token: LeaseToken
  private let id: CommandID?

  init(_ request: HubRequest, at hub: HubContext) async throws {
    self.request = request
    body = try await request.parsing(at: hub) { try request.object() }
    author = try request.author(in: body)
    swarm = try await hub.swarm(of: request)
    token = try body.lease("token")
    id = try request.commandID(of: author.agent)
    let task = try await request.task(in: swarm)
    guard token.task == task else { throw Problem.invalid("/token", "must be a token for task \(task)") }
  }

  func perform() async throws -> StepReceipt {
    let name = try body.text("name").string
    // Null is a valid value of a step.
    if let value = body.object["value"] {
      try body.requireNone(of: ["children", "wait", "ask"], beside: "value")
      let elapsed = try body.integer("elapsed_ms", in: 0...Int64.max, default: 0)
      return try await finish(.init(name: name, value: value, milliseconds: elapsed), addingTasksOf: "tasks")
    }
    let stepFields = ["writes", "checks", "tasks", "elapsed_ms"]
    if body.optional("children") != nil {
      try body.requireNone(of: stepFields + ["wait", "ask"], beside: "children")
      return try await finish(.init(name: name, value: nil), addingTasksOf: "children")
    }
    if let asked = try body.nestedQuestion() {
      try body.requireNone(of: stepFields + ["handles", "wait"], beside: "ask")
      return try await swarm.listingFailedParts(of: asked.writes.flatMap(\.self)) {
        try await swarm.run(.ask(name, asked, under: token, by: author.agent, via: author.via, id: id))
      }
    }
    guard let wait = body.optional("wait") else { throw Problem.invalid("/value", "give value, children, wait or ask") }
    try body.requireNone(of: stepFields + ["handles"], beside: "wait")
    let allowed = Set(Self.waitFields.map { UTF8String($0.name) })
    let condition = try TaskWait(WireObject(wait, at: body.place.appending("wait"), allowing: allowed))
    return try await swarm.run(.wait(name, condition, under: token, by: author.agent, via: author.via, id: id))
  }

  func suspend() async throws -> SuspensionReceipt {
    let waits = try body.required("waits", as: .list(.string, atMost: ListLimit.tasks))
    return try await swarm.run(.suspend(token, until: waits, by: author.agent, via: author.via, id: id))
  }

  private func finish(_ step: TaskEffects.Step, addingTasksOf field: String) async throws -> StepReceipt {
    var step = step
    if body.optional("handles") != nil {
      step.handles = try body.required("handles", as: .list(.string, atMost: ListLimit.tasks))
    }
    let writes = try body.writes()
    let tasks = try await request.addedTasks(in: body, field, of: swarm)
    return try await swarm.listingFailedParts(of: writes) { [step] in
      try await swarm.run(
        .finish(step, writes: writes, tasks: tasks, under: token, by: author.agent, via: author.via, id: id))
    }
  }
}

extension TaskWait {
  fileprivate init(_ wait: WireObject) throws {
    if wait.optional("tasks") != nil {
      try wait.requireNone(of: ["proposal", "sleep_ms"], beside: "tasks")
      let tasks = try wait.required("tasks", as: .list(.task, atMost: ListLimit.tasks))
      let atLeast = try wait.optionalInteger("at_least").map { Int(clamping: $0) }
      self = .tasks(tasks, atLeast: atLeast ?? tasks.count, afterMilliseconds: try wait.optionalInteger("after_ms"))
    } else if let milliseconds = try wait.optionalInteger("sleep_ms") {
      try wait.requireNone(of: ["at_least", "after_ms", "proposal"], beside: "sleep_ms")
      self = .sleep(milliseconds: milliseconds)
    } else {
      guard wait.optional("proposal") != nil else { throw Problem.invalid("/wait", "give tasks, proposal or sleep_ms") }
      try wait.requireNone(of: ["at_least", "after_ms"], beside: "proposal")
      self = .proposal(try wait.required("proposal", as: .proposal))
    }
  }
}

extension WireObject {
  fileprivate func requireNone(of names: [String], beside other: String) throws(WireError) {
    guard let name = names.first(where: { optional($0) != nil }) else { return }
    throw WireError(place.appending(name), "cannot be combined with \(other)")
  }
}

extension JSONSchema.Field {
  /// A list of tasks to add.
  static func tasks(_ name: String) -> Self { .list(name, of: JSONSchema.closed(TaskSpecification.form.asked)) }
}

extension HubRequest {
  /// The tasks that a field of the body adds beside other changes.
  func addedTasks(in body: WireObject, _ field: String, of swarm: Swarm) async throws -> [TaskSpecification] {
    guard let elements = try body.elements(field, atMost: ListLimit.tasks) else { return [] }
    let (names, view) = (TaskSpecification.form.names, caller.view(of: swarm))
    var tasks: [TaskSpecification] = []
    for element in elements {
      let fields = try await WireObject(element.value, at: element.place, allowing: names).resolvingDependencies(
        in: swarm)
      tasks.append(try TaskSpecification.form.read(fields))
      try await view?.requireReferences(in: fields.object, at: element.place)
    }
    return tasks
  }
}
