import HTTPTypes
import MoaiCRDT
import MoaiFlow

extension Route {
  private static let tasks = "\(swarm)/tasks"
  private static let task = "\(swarm)/tasks/{task}"

  /// How long a claim, or who waits for a task's end, may wait at most, in milliseconds.
  private static let longestWait = 60_000

  static let taskRoutes: [Route] = [
    Route(
      .get, tasks, "List tasks, oldest first; with order=recent, the most recently changed first", needs: .read,
      keys: .applied,
      query: HubRequest.freshness.union(["state", "limit", "after", "plan", "order"]),
      answers: ResponseSchema(fields: TaskPage.form.answered)
    ) { request, hub in
      let swarm = try await hub.swarm(of: request)
      let (state, limit) = (try request.query.choice("state", of: TaskState.self), try request.query.limit())
      let after = try await request.task(inQuery: "after", of: swarm)
      let view = try await hub.freshView(of: swarm, for: request)
      if let order = request.query["order"] {
        guard order == "recent", after == nil, request.query["plan"] == nil else {
          throw Problem.invalid("/order", "must be recent, and cannot be combined with after or plan")
        }
        if let view { return .json(try await view.recentTasks(in: state, limit: limit).json) }
        return .json(try await swarm.tasks.recent(in: state, limit: limit).json)
      }
      let plan = request.query["plan"]
      guard plan == nil || state == nil else { throw Problem.invalid("/state", "cannot be combined with plan") }
      if let view { return .json(try await view.tasks(in: state, plan: plan, after: after, limit: limit).json) }
      if let plan { return .json(try await swarm.tasks.list(plan: plan, after: after, limit: limit).json) }
      let query = Query.tasks(state, after: after, limit: limit)
      guard case .tasks(let page) = try await hub.answer(query, of: swarm, to: request) else {
        throw Problem.mismatch
      }
      return .json(page.json)
    },
    Route(
      .post, tasks, "Add a task; with lease_ms, claim it atomically", needs: .write, keys: .applied,
      takes: TaskSpecification.form.asked + [.number("lease_ms"), .author],
      answers: ResponseSchema(statuses: [201], fields: TaskStatus.form.answered, locates: true)
    ) { request, hub in
      let body = try request.object()
      let author = try request.author(in: body)
      let swarm = try await hub.swarm(of: request)
      let fields = try await body.resolvingDependencies(in: swarm)
      let specification = try TaskSpecification.form.read(fields)
      try await request.caller.view(of: swarm)?.requireReferences(in: fields.object, at: .root)
      let command: TaskCommand =
        if body.optional("lease_ms") == nil {
          .create(specification)
        } else {
          .begin(
            specification, leaseMilliseconds: try body.integer("lease_ms", in: TaskCommand.leaseRange, default: 60_000))
        }
      let aftermath = try await swarm.performAndLook(request.command(.task(command), by: author))
      let id: TaskID
      switch try aftermath.outcome.applied() {
      case .task(.created(let made, _)): id = made
      case .task(.claimed(let claimed)) where claimed.count == 1: id = claimed[0].task
      default: throw Problem.mismatch
      }
      let status: TaskStatus?
      if case .task(let made)? = aftermath.answers?.first {
        // A repeated request gets the first response, unless the task has finished: that response would look like new work.
        let current = aftermath.outcome.isRepeat ? try await swarm.tasks.status(of: id) : nil
        status = current?.record.state.isFinal == true ? current : made
      } else {
        // The first answer is no longer kept; how the task is now is the nearest to it.
        status = try await swarm.tasks.status(of: id)
      }
      guard let status else { throw Problem(.task(.unknown(id))) }
      var response = HubResponse.json(try await request.json(of: status, in: swarm), status: .created)
      response.headers[.location] = "tasks/\(id)"
      return response
    },
    Route(
      .post, "\(tasks)/plan", "Add several tasks, all or none; depends_on can refer to them by name",
      needs: .write, keys: .applied,
      takes: [.list("tasks", of: JSONSchema.closed(TaskPlan.asked)).required, .text("plan"), .author],
      answers: ResponseSchema(
        statuses: [201], fields: [.list("tasks", [.text("id").required, .text("name"), .number("number")]).required])
    ) { request, hub in
      let body = try request.object()
      let author = try request.author(in: body)
      let swarm = try await hub.swarm(of: request)
      let elements = try body.elements("tasks", atMost: ListLimit.tasks) ?? []
      var resolved = try await swarm.tasks.resolvingDependencies(ofPlan: elements.map(\.value))
      if let plan = body.optional("plan") {
        resolved = resolved.map { $0.objectValue.map { .object($0.setting("plan", to: plan)) } ?? $0 }
      }
      let (plan, names) = try TaskPlan.read(zip(resolved, elements).map { ($0, $1.place) })
      if let view = request.caller.view(of: swarm) {
        for (task, element) in zip(resolved, elements) {
          try await view.requireReferences(in: task.objectValue ?? .empty, at: element.place)
        }
      }
      let tasks = TaskAllocator(connection: swarm, agent: author.agent, via: author.via)
      let ids = try await tasks.add(plan, id: try request.commandID(of: author.agent))
      // The tasks of one plan have consecutive numbers.
      let first = try await swarm.tasks.status(of: ids[0])?.record.number
      let made = zip(ids, names).map { id, name in
        var fields = WireFields()
        fields.add("id", text: id.description)
        fields.add("number", first.map { .int(Int64($0 + id.index)) })
        fields.add("name", name.map { StateValue($0) })
        return fields.json
      }
      return .json(["tasks": .array(made)], status: .created)
    },
    Route(
      .post, "\(tasks)/claim", "Claim tasks under a lease; can wait if none is ready", needs: .write,
      takes: [
        .number("count"), .number("lease_ms"), .number("wait_ms"), .flag("separate_files"), .text("capability"),
        .flag("steps"), .flag("brief"), .author,
      ],
      answers: [.list("tasks", Lease.form.answered).required, .record("outlook", TaskOutlook.form.answered)]
    ) {
      request, hub in
      let body = try request.optionalObject()
      let author = try request.author(in: body)
      let count = try body.integer("count", in: 1...1_000, default: 1)
      let lease = try body.integer("lease_ms", in: TaskCommand.leaseRange, default: 60_000)
      let wait = try body.integer("wait_ms", in: 0...Int64(longestWait), default: 0)
      let swarm = try await hub.swarm(of: request)
      let id = try request.commandID(of: author.agent)
      let capability = try body.optional("capability").map { _ in try body.text("capability").string }
      let separatesFiles = try body.flag("separate_files") || capability != nil
      let (steps, isBrief) = (try body.flag("steps"), try body.flag("brief"))
      let leases = try await request.waiting(upTo: .milliseconds(wait), in: swarm.name, of: hub) {
        try await swarm.run(
          .claim(
            Int(count), lease: lease, separatingFiles: separatesFiles, capability: capability, declaringSteps: steps,
            timeout: .milliseconds(wait), by: author.agent, via: author.via, id: id, clock: .continuous))
      }
      guard leases.isEmpty else { return .json(["tasks": .array(leases.map(\.json))]) }
      let outlook = await swarm.outlook(
        for: author.agent, separatingFiles: separatesFiles, capability: capability, declaringSteps: steps,
        isBrief: isBrief)
      return .json(["tasks": [], "outlook": outlook.json])
    },
    Route(
      .post, "\(task)/claim", "Claim a specific task, which must be ready", needs: .write,
      takes: [.number("lease_ms"), .author], answers: ResponseSchema(fields: Lease.form.answered)
    ) { request, hub in
      let body = try request.optionalObject()
      let task = try await request.task(in: hub.swarm(of: request))
      return .json(
        try await take(body, request, hub) { try await $0.claim(task, lease: $1, id: $2) }.json)
    },
    Route(
      .patch, task, "Edit a task that no agent holds; null clears a field", needs: .write, keys: .applied,
      takes: TaskSpecification.form.asked.map { .init(name: $0.name, schema: JSONSchema.orNull($0.schema)) }
        + [.number("if_revision"), .text("forget"), .author], answers: ResponseSchema(fields: TaskStatus.form.answered)
    ) { request, hub in
      let body = try request.object()
      let author = try request.author(in: body)
      let swarm = try await hub.swarm(of: request)
      let fields = try await body.resolvingDependencies(in: swarm).object
      let tasks = TaskAllocator(connection: swarm, agent: author.agent, via: author.via)
      try await request.caller.view(of: swarm)?.requireReferences(in: fields, at: .root)
      let status = try await tasks.change(
        try await request.task(in: swarm),
        fields: fields.removing("agent_id").removing("if_revision").removing("forget"),
        since: try body.optionalInteger("if_revision"), forgetting: try body.optionalText("forget"),
        id: try request.commandID(of: author.agent))
      return .json(try await request.json(of: status, in: swarm))
    },
    Route(
      .get, task, "Read a task; can wait for it to finish, or, with at_least, for a revision", needs: .read,
      keys: .applied,
      query: HubRequest.freshness, answers: ResponseSchema(fields: TaskStatus.form.answered)
    ) { request, hub in
      let swarm = try await hub.swarm(of: request)
      let id = try await request.task(in: swarm)
      if try request.query.reference("at_least") != nil {
        guard case .task(let status?) = try await hub.answer(.task(id, waiting: .zero), of: swarm, to: request) else {
          throw Problem(.task(.unknown(id)))
        }
        return .json(try await request.json(of: status, in: swarm))
      }
      let wait = try request.query.integer("wait_ms", in: 0...longestWait) ?? 0
      let status = try await request.waiting(upTo: .milliseconds(wait), in: swarm.name, of: hub) {
        try await swarm.tasks.status(of: id, waiting: .milliseconds(wait))
      }
      guard let status else { throw Problem(.task(.unknown(id))) }
      return .json(try await request.json(of: status, in: swarm))
    },
    move(
      "complete", "Complete a task, and apply its writes, messages and new tasks atomically",
      TaskCommand.completionFields + [.tasks("tasks")],
      answers: [.list("keys", KeyResult.answered)]
    ) { _, body in try .complete(body, under: try body.lease("token")) },
    batchCompletion,
    move(
      "fail", "Report a failed attempt",
      [.text("token").required, .text("reason").required, .text("detail"), .flag("retry"), .number("after_ms")]
    ) { _, body in
      .fail(
        try body.lease("token"), reason: try body.text("reason"),
        retry: body.optional("retry") == nil ? true : try body.flag("retry"),
        afterMilliseconds: try body.integer("after_ms", in: 0...Int64.max, default: 0),
        detail: try body.optionalText("detail"))
    },
    move(
      "renew", "Renew a task's lease", [.text("token").required, .number("lease_ms")],
      answers: [.text("expires_at").required]
    ) { _, body in
      .renew(
        try body.lease("token"),
        leaseMilliseconds: try body.integer("lease_ms", in: TaskCommand.leaseRange, default: 60_000))
    },
    move("release", "Give a task back without using an attempt", [.text("token").required, .number("after_ms")]) {
      _, body in
      .release(try body.lease("token"), afterMilliseconds: try body.integer("after_ms", in: 0...Int64.max, default: 0))
    },
    move("requeue", "Make a dead or cancelled task ready again", [.text("forget")], keys: .applied) { task, body in
      .requeue(task, forgetting: try body.optionalText("forget"))
    },
    move("cancel", "Cancel a task and its children", [], keys: .applied) { task, _ in .cancel(task) },
    move("unassign", "Take a task from its holder and clear its assignee", []) { task, _ in .unassign(task) },
    move("notes", "Add a note for the task's next holder", [.text("text").required], keys: .applied) { task, body in
      .note(task, text: try body.text("text").string)
    },
  ]

  private static func take(
    _ body: WireObject, _ request: HubRequest, _ hub: HubContext,
    _ work: (TaskAllocator, Duration, CommandID?) async throws -> Lease
  ) async throws -> Lease {
    let author = try request.author(in: body)
    let lease = try body.integer("lease_ms", in: TaskCommand.leaseRange, default: 60_000)
    let tasks = TaskAllocator(connection: try await hub.swarm(of: request), agent: author.agent, via: author.via)
    return try await work(tasks, .milliseconds(lease), try request.commandID(of: author.agent))
  }

  /// One step in the life of a task: `{id, state, revision, …}`.
  private static func move(
    _ name: String, _ summary: String, _ fields: [JSONSchema.Field], keys: KeyRule = .denied,
    answers: [JSONSchema.Field] = [],
    _ read: @escaping @Sendable (TaskID, WireObject) throws -> TaskCommand
  ) -> Route {
    let moved: [JSONSchema.Field] = [
      .text("id").required, .text("state", of: TaskState.allCases.map(\.rawValue)).required, .revision,
    ]
    return Route(
      .post, "\(task)/\(name)", summary, needs: .write, keys: keys, takes: fields + [.author],
      answers: ResponseSchema(fields: moved + answers)
    ) { request, hub in
      let body = try request.optionalObject()
      let author = try request.author(in: body)
      let swarm = try await hub.swarm(of: request)
      let id = try await request.task(in: swarm)
      let command = try read(id, body)
      guard command.token.map({ $0.task == id }) ?? true else {
        throw Problem.invalid("/token", "must be a token for task \(id)")
      }
      let writes = try body.writes()
      let question = try body.nestedQuestion()
      let effects = TaskEffects(tasks: try await request.addedTasks(in: body, "tasks", of: swarm))
      let (outcome, revision) = try await Problem.naming(command.messages, at: .root.appending("messages")) {
        try await swarm.listingFailedParts(of: writes) {
          try await swarm.perform(command, writes, asking: question, with: effects, as: author, of: request)
        }
      }
      var answer = WireFields()
      answer.add("id", text: id.description)
      answer.add("revision", integer: await swarm.revision(of: outcome, at: revision))
      switch outcome {
      case .moved(_, let state): answer.add("state", text: state.rawValue)
      case .completed(_, let keys):
        answer.add("state", text: TaskState.completed.rawValue)
        answer.add("keys", .array(keys.map(\.json)))
      case .renewed(_, let expiresAt):
        answer.add("state", text: TaskState.leased.rawValue)
        answer.add("expires_at", text: Timestamp(milliseconds: expiresAt).rfc3339)
      case .created, .claimed, .planned, .pruned: throw Problem.mismatch
      }
      return .json(answer.json)
    }
  }
}

extension Outcome {
  /// What came of a command that was not refused.
  func applied() throws(Problem) -> Result {
    if case .refused(let refusal) = result { throw Problem(refusal) }
    return result
  }
}

extension Swarm {
  fileprivate func perform(
    _ command: TaskCommand, _ writes: [WriteRequest] = [], asking question: QuestionRequest?,
    with effects: TaskEffects?, as author: Author,
    of request: HubRequest
  ) async throws -> (TaskOutcome, Revision) {
    var submitted = try request.command(.task(command, writes: writes), by: author)
    (submitted.question, submitted.effects) = (question, effects)
    let outcome = try await perform(submitted)
    guard case .task(let result) = try outcome.applied() else { throw Problem.mismatch }
    return (result, outcome.revision)
  }

  /// The entry that an outcome is of. An end that was asked for twice at once was one entry.
  fileprivate func revision(of outcome: TaskOutcome, at revision: Revision) -> Revision {
    guard case .completed(let task, _) = outcome else { return revision }
    return endRevisions(of: [task])[0] ?? revision
  }
}
