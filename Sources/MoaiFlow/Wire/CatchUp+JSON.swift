import MoaiCRDT

extension CatchUpItem {
  /// Of whatever kind.
  package static let answered: [JSONSchema.Field] =
    [
      .text("kind", of: Kind.allCases.map(\.rawValue)).required, .text("id"), .text("task_id"), .text("agent_id"),
      .number("revision"), .text("token"), .text("expires_at"), .text("title"), .text("state"), .text("decision"),
      .flag("applied"), .text("answered_by"), .text("algorithm"), .text("deadline"),
      .record("about", ProposalSpecification.Subject.form.answered),
      .text("fallback", of: ProposalSpecification.Fallback.allCases.map(\.rawValue)), .text("from"), .text("sent_at"),
      .text("reply_to"),
      .text("change"), .flag("ended_cleanly"), .number("silence_ms"),
      .list("holds", [.text("task_id").required, .text("title").required]),
      .number("waiting_tasks"), .text("state_key"), .crdtType, .flag("deleted"), .number("number"), .text("winner"),
    ]
    + [
      .anything("payload"), .texts("files"), .text("lost"), .anything("result"), .text("reason"), .anything("body"),
      .text("question"), .text("answer"), .list("on_approval", KeyWrite.answered), .anything("value"),
      .list("freed_tasks", TaskSummary.form.answered), .texts("freed_files"), .texts("options"),
      .texts("changed_fields"),
      .list("notes", TaskNote.form.answered),
    ].flatMap(WireFields.brief)

  /// `{kind, …}`: the content with its kind.
  package var json: StateValue { .object(content.setting("kind", to: StateValue(kind.rawValue))) }

  init(answer item: WireObject) throws(WireError) {
    self.init(try item.choice(required: "kind", of: Kind.self), item.object.removing("kind"))
  }

  static let form = JSONForm<CatchUpItem>(schema: JSONSchema.open(answered), write: \.json) {
    json, place throws(WireError) in
    try CatchUpItem(answer: try WireObject(answer: json, at: place))
  }

  init(holding id: TaskID, _ task: TaskRecord) {
    var fields = WireFields()
    fields.add("task_id", text: id.description)
    if let lease = task.lease {
      fields.add("token", text: LeaseToken(task: id, epoch: lease.epoch, revision: lease.revision).description)
      fields.add("expires_at", text: Timestamp(milliseconds: lease.expiresAt).rfc3339)
    }
    fields.add("number", task.number.map { .int(Int64($0)) })
    if !task.notes.isEmpty { fields.add("notes", brief: .array(task.notes.reversed().map(TaskNote.form.json))) }
    fields.add("title", task.specification.title.map { StateValue($0) })
    fields.add("payload", brief: task.specification.payload)
    let files = task.specification.files
    if !files.isEmpty { fields.add("files", brief: .array(files.map { .string($0.text) })) }
    self.init(.lease, fields)
  }

  /// - Parameter task: nil: it is forgotten.
  init(lost: LostLease, _ task: TaskRecord?) {
    var fields = WireFields()
    fields.add("task_id", text: lost.task.description)
    fields.add("lost", brief: .string(lost.reason))
    if let task { fields.add(about: task) }
    fields.add("revision", integer: lost.revision)
    self.init(.lease, fields)
  }

  init(ended id: TaskID, _ task: TaskRecord) {
    var fields = WireFields()
    fields.add("task_id", text: id.description)
    fields.add("state", text: task.state.rawValue)
    fields.add(about: task)
    if let result = task.result { fields.add("result", brief: result) }
    fields.add("agent_id", (task.end?.completion?.agent).map { .string($0.name) })
    if task.state == .dead, let last = task.failures.last { fields.add("reason", brief: .string(last.reason)) }
    fields.add("revision", integer: task.end?.revision ?? task.revision)
    self.init(.task, fields)
  }

  init(decided id: ProposalID, _ record: ProposalRecord) {
    var fields = WireFields()
    fields.add("id", text: id.description)
    fields.add("decision", (record.end?.verdict.decision).map { StateValue($0.rawValue) })
    fields.add("body", brief: record.specification.body)
    fields.add("winner", record.winner.map { StateValue($0) })
    fields.add("applied", (record.end?.verdict.isApplied).map { .bool($0) })
    if let reason = record.end?.verdict.reason { fields.add("reason", brief: StateValue("\(reason)")) }
    fields.add("revision", integer: record.revision)
    self.init(.decision, fields)
  }

  init(answered id: QuestionID, _ record: QuestionTable.Record) {
    var fields = WireFields()
    fields.add("id", text: id.description)
    fields.add("question", brief: StateValue(record.question.text))
    fields.add("state", text: (record.end?.state ?? .open).rawValue)
    if let answer = record.end?.answer { fields.add("answer", brief: StateValue(answer)) }
    fields.add("answered_by", (record.end?.person).map { .string($0.name) })
    fields.add("applied", (record.end?.isApplied).map { .bool($0) })
    if let reason = record.end?.reason { fields.add("reason", brief: StateValue("\(reason)")) }
    fields.add("revision", integer: record.revision)
    self.init(.answer, fields)
  }

  init(wanted id: ProposalID, _ record: ProposalRecord) {
    var fields = WireFields()
    fields.add("id", text: id.description)
    fields.add("agent_id", .string(record.author.name))
    fields.add("algorithm", text: record.specification.rule.name)
    fields.add("deadline", text: Timestamp(milliseconds: record.deadline).rfc3339)
    fields.add("body", brief: record.specification.body)
    let options = record.specification.options
    if !options.isEmpty { fields.add("options", brief: .array(options.map { StateValue($0) })) }
    if !record.writes.isEmpty { fields.add("on_approval", brief: .array(record.writes.map(\.json))) }
    fields.add("about", record.specification.subject.map { ProposalSpecification.Subject.form.json(of: $0) })
    fields.add("fallback", (record.specification.fallback?.rawValue).map { StateValue($0) })
    self.init(.voteWanted, fields)
  }

  init(waiting message: Message) {
    var fields = WireFields()
    fields.add("id", text: message.id.description)
    fields.add("from", .string(message.sender.name))
    fields.add("sent_at", text: Timestamp(milliseconds: message.sentAt).rfc3339)
    fields.add("reply_to", message.replyTo.map { StateValue($0.description) })
    fields.add("body", brief: message.body)
    self.init(.message, fields)
  }

  init(gone agent: AgentID, _ record: AgentRecord, _ revision: Revision, _ tasks: TaskTable) {
    let kind = record.failure != nil ? AgentEvent.Kind.failed : .unregistered
    var fields = WireFields()
    fields.add("agent_id", .string(agent.name))
    fields.add("change", text: kind.rawValue)
    if let report = record.report {
      fields.add("reason", text: report.reason)
      if report.hasEndedCleanly { fields.add("ended_cleanly", true) }
      let freed = report.tasks.compactMap(tasks.summary).map(TaskSummary.form.json)
      if !freed.isEmpty { fields.add("freed_tasks", brief: .array(freed)) }
      if !report.reservations.isEmpty {
        fields.add("freed_files", brief: .array(report.reservations.map { StateValue($0) }))
      }
    }
    fields.add("revision", integer: revision)
    self.init(.agent, fields)
  }

  /// A peer that is silent and holds tasks, for which others may wait.
  init(
    silent agent: AgentID, for silence: Int64, holding tasks: [(TaskID, TaskSpecification)], awaitedBy waiting: Int
  ) {
    var fields = WireFields()
    fields.add("agent_id", .string(agent.name))
    fields.add("change", "silent")
    fields.add("silence_ms", integer: silence)
    fields.add(
      "holds",
      .array(tasks.map { ["task_id": StateValue($0.description), "title": StateValue($1.label)] }))
    fields.add("waiting_tasks", integer: waiting)
    self.init(.agent, fields)
  }

  /// - Parameter reading: nil: the key was deleted.
  init(changed key: StateKey, _ reading: StateReading?, fields changed: [UTF8String], at revision: Revision) {
    var fields = WireFields()
    fields.add("state_key", .string(key.name))
    fields.add("revision", integer: revision)
    if let reading {
      fields.add("agent_id", .string(reading.agent.name))
      fields.add("crdt_type", text: reading.type.rawValue)
      fields.add("value", brief: reading.value)
      if !changed.isEmpty { fields.add("changed_fields", brief: .array(changed.map { .string($0) })) }
    } else {
      fields.add("deleted", true)
    }
    self.init(.state, fields)
  }

  private init(_ kind: Kind, _ fields: WireFields) {
    guard case .object(let content) = fields.json else { preconditionFailure("fields make an object") }
    self.init(kind, content)
  }
}

extension WireFields {
  /// Bytes of a value that is shown as it is. Raising it makes fewer things fit into an answer.
  private static let briefBytes = 1_000

  /// A title says what a task is about; the whole is there under the task's id.
  fileprivate mutating func add(about task: TaskRecord) {
    add("number", task.number.map { .int(Int64($0)) })
    guard let title = task.specification.title else { return add("payload", brief: task.specification.payload) }
    add("title", text: title)
  }

  /// What `add(_:brief:)` adds.
  fileprivate static func brief(_ field: JSONSchema.Field) -> [JSONSchema.Field] {
    [field, .text(field.name + "_preview"), .number(field.name + "_bytes")]
  }

  /// The value; of a large one how its text or JSON begins, as `NAME_preview`, and as `NAME_bytes` how many it has.
  fileprivate mutating func add(_ name: String, brief value: StateValue) {
    let size = value.encodedSize
    guard size > WireFields.briefBytes else { return add(UTF8String(name), value) }
    let text = value.stringValue ?? JSONWriter.text(value)
    var preview = StateValue(String(text.prefix(WireFields.briefBytes / 2)))
    // Escapes, and characters of many bytes.
    if preview.encodedSize > WireFields.briefBytes { preview = StateValue(String(text.unicodeScalars.prefix(80))) }
    add(UTF8String(name + "_preview"), preview)
    add(UTF8String(name + "_bytes"), integer: size)
  }
}

extension CatchUpPage {
  package static let answered: [JSONSchema.Field] = [
    .list("items", CatchUpItem.answered).required, .cursor, .flag("more").required, .flag("incomplete"),
  ]

  /// Bytes of an answer beside its items, at most.
  static let frameBytes = 400

  /// `{items: [{kind, …}], cursor, more, incomplete?}`.
  package var json: StateValue {
    var fields = WireFields()
    fields.add("items", .array(items.map(\.json)))
    fields.add("cursor", text: cursor.description)
    fields.add("more", .bool(more))
    if isIncomplete { fields.add("incomplete", true) }
    return fields.json
  }

  package init(answer fields: WireObject) throws(WireError) {
    let items = try fields.list("items", CatchUpItem.init(answer:))
    guard let cursor = try fields.catchUpCursor("cursor") else {
      throw WireError(fields.place.appending("cursor"), "the field is missing")
    }
    self.init(items: items, cursor: cursor, more: try fields.flag("more"), isIncomplete: try fields.flag("incomplete"))
  }
}

extension WireObject {
  /// Nil if the field is absent or null.
  package func catchUpCursor(_ name: String) throws(WireError) -> CatchUpCursor? {
    guard optional(name) != nil else { return nil }
    guard let cursor = CatchUpCursor(try text(name).string) else {
      throw WireError(place.appending(name), "must be the \"cursor\" field of a catch-up response")
    }
    return cursor
  }
}
