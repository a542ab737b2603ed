import HTTPTypes
import MoaiCRDT
import MoaiFlow

// The handlers of the task tools. They look up what a model cannot know or tends to forget (decision 0018).
extension MCPToolCall {
  /// Warns if no registered agent could claim the new task.
  mutating func addTask() async throws -> StateObject {
    let task = try await send()
    if let name = task["assigned_to"]?.stringValue {
      do { _ = try await backend.send(.init(method: .get, path: ["agents", name])) } catch {
        guard error.code == "unknown_agent" else { return task }
        return task.setting(
          "warning",
          to: "no registered agent has the name in assigned_to, so the task may never be claimed; see agents_list")
      }
    }
    let required = Set(task["required_capabilities"]?.arrayValue ?? [])
    guard !required.isEmpty, let page = await backend.get("agents", query: ["limit": "1000"]), page["next"] == .null,
      page["agents"]?.arrayValue?.contains(where: { required.isSubset(of: $0["capabilities"]?.arrayValue ?? []) })
        == false
    else { return task }
    return task.setting(
      "warning", to: "no registered agent has all of required_capabilities, so the task may never be claimed")
  }

  /// Some clients send null for an omitted argument, so an empty string is what clears a field.
  mutating func changeTask() async throws -> StateObject {
    if arguments["payload"]?.isNull == true { _ = take("payload") }
    for field in arguments.fields where field.value == "" && !["id", "payload", "priority"].contains(field.name) {
      arguments = arguments.setting(field.name, to: .null)
    }
    return try await send()
  }

  /// Also lists the tasks that the agent still holds, which others may be waiting for.
  mutating func claimTask() async throws -> StateObject {
    var response: StateObject
    if arguments["task"] != nil {
      let task = try fields.text("task").string
      try allowOnly(["task", "lease_ms", "wait_ms"], because: "cannot be combined with task")
      response = try await claim(["tasks", task, "claim"], lease: arguments["lease_ms"]).asList("tasks")
    } else {
      response = try await sendInterruptibly(awaiting: .task) { $0["tasks"] == [] }
    }
    response = await addingPlans(to: response)
    let taken = Set((response["tasks"]?.arrayValue ?? []).compactMap { $0["lease"]?["token"] })
    let leases = await backend.get("agents", agent.description)?["leases"]?.arrayValue ?? []
    let held = leases.filter { !taken.contains($0["token"] ?? .null) }
    return held.isEmpty ? response : response.setting("you_hold", to: .array(held))
  }

  mutating func completeTask() async throws -> StateObject {
    let claimsNext = take("next") == true
    if claimsNext {
      if budget.isDefault { budget.bytes = MCPTool.defaultBytes }
      (budget.list, budget.inside) = (MCPTool.List(field: "tasks", rest: .taken(nil)), "next")
    }
    try await prepareWrites()
    let response: StateObject
    do { response = try await send() } catch var failure as MCPFailure {
      if !["lease_lost", "wrong_state", "unknown_task"].contains(failure.code) {
        failure.notes = failure.notes.setting(
          "task", to: "the task is still yours: this call changed nothing, so correct the whole change and call again")
      }
      throw failure
    }
    noteListedWrites(in: response)
    showDiffsOfListedWrites()
    guard claimsNext, let next = try? await claim(["tasks", "claim"], lease: nil) else { return response }
    return response.setting("next", to: .object(await addingPlans(to: next)))
  }

  mutating func listTasks() async throws -> StateObject {
    let isBrief = take("brief") == true
    let page: StateObject
    if let task = arguments["task"] {
      guard arguments.fields.count == 1, let id = task.stringValue, !id.isEmpty else {
        throw WireError(
          argument: "task", "must be one task's number or id, and cannot be combined with state, limit or after")
      }
      page = try await backend.send(.init(method: .get, path: ["tasks", id])).asList("tasks")
    } else {
      page = try await send()
    }
    guard let tasks = page["tasks"]?.arrayValue else { return page }
    var listed: [StateValue] = []
    for task in tasks {
      var fields = (isBrief ? MCPToolCall.summary(of: task) : task).objectValue ?? .empty
      if let creator = task["agent_id"], !isBrief { fields = fields.setting("created_by", to: creator) }
      if let worker = task["lease"]?["agent_id"] ?? task["completed_by"] {
        fields = fields.setting("worker", to: worker)
      }
      if arguments["task"] != nil, ["blocked", "waiting"].contains(task["state"]), let id = task["id"]?.stringValue,
        let blockers = await backend.get("tasks", id, "blockers")?["tasks"], blockers != []
      {
        fields = fields.setting("blocked_by", to: blockers)
      }
      if task["state"] == "blocked", let reason = await refusedApproval(of: task) {
        fields = fields.setting("blocked_because", to: StateValue(reason))
      }
      listed.append(.object(fields))
    }
    return page.setting("tasks", to: .array(listed))
  }

  /// Why the proposal that a task waits for keeps it from starting. Nil if it has none, or that is not the cause.
  private func refusedApproval(of task: StateValue) async -> String? {
    guard let id = task["approval"]?.stringValue, let proposal = await backend.get("proposals", id),
      let decision = proposal["decision"]?.stringValue
    else { return nil }
    guard decision == "approved" else { return "proposal \(id) was not approved (\(decision))" }
    return proposal["reason"]?.stringValue.map { "proposal \(id) was approved, but nothing was written: \($0)" }
  }

  /// Gives each claimed task the path and the context of its plan, in at most half of the response.
  private func addingPlans(to response: StateObject) async -> StateObject {
    guard var tasks = response["tasks"]?.arrayValue else { return response }
    var contexts: [String: PlanContext?] = [:]
    for (position, claimed) in tasks.enumerated() {
      guard var fields = claimed.objectValue, let task = await backend.get("tasks", fields["id"]?.stringValue ?? ""),
        let plan = task["plan"]?.stringValue
      else { continue }
      if contexts[plan] == nil {
        let json = await backend.get("state", PlanContext.key(of: plan))?["value"]
        contexts[plan] = .some(json.flatMap { try? PlanContext.form.read(json: $0) })
      }
      guard let context = contexts[plan] ?? nil else { continue }
      if let path = context.path { fields = fields.setting("plan_file", to: StateValue(path)) }
      let room = min(budget.bytes / 2, budget.bytes * 7 / 8 - StateValue.object(response).encodedSize)
      if let text = context.excerpt(
        for: task["name"]?.stringValue ?? "", bytes: max(room, budget.bytes / 8) / tasks.count), !text.isEmpty
      {
        fields = fields.setting("plan_context", to: StateValue(text))
      }
      tasks[position] = .object(fields)
    }
    return response.setting("tasks", to: .array(tasks))
  }

  private func claim(_ path: [String], lease: StateValue?) async throws(MCPFailure) -> StateObject {
    let body: StateValue = ["agent_id": .string(agent.name), "lease_ms": lease ?? MCPTool.defaultLease]
    return try await backend.send(.init(method: .post, path: path, body: body, step: "/claim"))
  }

  /// `{id, number, state, title}`.
  private static func summary(of task: StateValue) -> StateValue {
    var specification = TaskSpecification(payload: task["payload"] ?? .null)
    specification.title = task["title"]?.stringValue
    var fields = WireFields()
    fields.add("id", task["id"])
    fields.add("number", task["number"])
    fields.add("state", task["state"])
    fields.add("title", text: specification.label)
    return fields.json
  }
}

extension StateObject {
  /// A page with this object as its only element.
  fileprivate func asList(_ name: UTF8String) -> StateObject {
    let page = StateObject.empty.setting(name, to: [.object(self)]).setting("next", to: .null)
    return self["revision"].map { page.setting("revision", to: $0) } ?? page
  }
}
