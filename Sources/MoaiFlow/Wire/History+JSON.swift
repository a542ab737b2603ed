import MoaiCRDT

extension HistoryPage {
  package static let form = JSONRecord<HistoryPage>(
    .field("state_key", \.key, .key), .field("changes", \.changes, .list(Change.form.form)),
    .nullable("next", \.next, .page), .field("horizon", \.horizon, .integer),
    .field("revision", \.revision, .integer)
  ) { HistoryPage(key: $0, changes: $1, next: $2, horizon: $3, revision: $4) }

  /// Newest first.
  package var json: StateValue { HistoryPage.form.json(of: self) }

  package init(answer fields: WireObject) throws(WireError) { self = try HistoryPage.form.read(fields) }
}

extension HistoryPage.Change {
  fileprivate static let form = JSONRecord<HistoryPage.Change>(
    .field("revision", \.revision, .integer), .field("agent_id", \.agent, .author), .optional("via", \.via, .author),
    .timestamp(\.timestamp), .field("crdt_type", \.type, .word), .field("version", \.version, .integer),
    .mark("created", \.isCreation), .content(\.content),
    .optional("rewind", \.rewind, .target)
  ) {
    HistoryPage.Change(
      revision: $0, agent: $1, via: $2, timestamp: $3, type: $4, version: $5, isCreation: $6, content: $7, rewind: $8)
  }
  .adding(\.patch) { .some("patch", $0, DocumentChange.form.form) }
  .adding(\.combined) { .some("combined", $0, CombinedChange.form.form) }
  .adding(\.firstRevision) { .optional("first_revision", $0, .integer) }
  .adding(\.textStep) { .optional("text_step", $0, DocumentChange.stepForm.form) }
}

extension TaskHistoryPage {
  private static let event = JSONRecord<Event>(
    .field("revision", \.revision, .integer), .field("time", \.time, .instant), .field("agent_id", \.agent, .author),
    .field("state", \.state, .word), .field("attempt", \.attempt, .count), .optional("holder", \.holder, .author)
  ) { Event(revision: $0, time: $1, agent: $2, state: $3, attempt: $4, holder: $5) }

  package static let form = JSONRecord<TaskHistoryPage>(
    .field("events", \.events, .list(event.form)), .nullable("next", \.next, .page),
    .field("horizon", \.horizon, .integer), .field("revision", \.revision, .integer)
  ) { TaskHistoryPage(events: $0, next: $1, horizon: $2, revision: $3) }
}

extension AgentHistoryPage {
  private static let event = JSONRecord<Event>(
    .field("revision", \.revision, .integer), .field("time", \.time, .instant), .field("agent_id", \.agent, .author),
    .field("summary", \.summary, .string), .field("became", \.became, .string)
  ) { Event(revision: $0, time: $1, agent: $2, summary: $3, became: $4) }

  package static let form = JSONRecord<AgentHistoryPage>(
    .field("events", \.events, .list(event.form)), .nullable("next", \.next, .page),
    .field("horizon", \.horizon, .integer), .field("revision", \.revision, .integer)
  ) { AgentHistoryPage(events: $0, next: $1, horizon: $2, revision: $3) }
}

extension JSONForm where Value == Revision {
  /// Where a page begins, as a text.
  fileprivate static var page: JSONForm { .name("must be a revision") { Revision($0) } }
}

extension JSONForm where Value == RewindTarget {
  fileprivate static var target: JSONForm {
    JSONForm(schema: JSONSchema.open(RewindTarget.answered), write: { $0.fields.json }) {
      json, place throws(WireError) in
      try RewindTarget(answer: try WireObject(answer: json, at: place))
    }
  }
}

extension WireFields {
  /// `deleted: true`, or `delta: {ops: […]}`, or `delta: {replace: value}`.
  mutating func add(_ content: StateChange.Content) {
    switch content {
    case .deleted: add("deleted", true)
    case .value(let value): add("delta", ["replace": value])
    case .operations(let operations): add("delta", ["ops": .array(operations.map(\.json))])
    }
  }
}

extension KeyExplanation {
  package static let answered: [JSONSchema.Field] = [
    .key, .type, .number("revision"), .number("version"), .text("cursor"), .record("reading", StateReading.answered),
    .record("created", Author.answered), .record("deleted", Author.answered), .number("deletions").required,
    .list("parts", PartReason.answered).required, .number("part_count").required,
    .list("shares", ShareReason.answered).required, .number("share_count").required, .number("horizon").required,
    .list("authors", PartAuthor.form.answered), .number("author_count"),
  ]

  /// `{state_key, crdt_type, revision?, version?, cursor?, reading?, created?, deleted?, deletions, parts, part_count, shares,
  /// share_count, horizon, authors?, author_count?}`; without `revision` the key is absent.
  package var json: StateValue {
    var fields = WireFields()
    fields.add("state_key", .string(key.name))
    fields.add("crdt_type", text: type.rawValue)
    fields.add("revision", reading.map { .int($0.revision) })
    fields.add("version", reading.map { .int($0.version) })
    fields.add("cursor", reading.map { .string(UTF8String($0.cursor.description)) })
    fields.add("reading", reading?.json)
    fields.add("created", created?.json)
    fields.add("deleted", deleted?.json)
    fields.add("deletions", integer: deletions)
    fields.add("parts", .array(parts.map(\.json)))
    fields.add("part_count", integer: partCount)
    fields.add("shares", .array(shares.map(\.json)))
    fields.add("share_count", integer: shareCount)
    fields.add("horizon", integer: horizon)
    if authorCount > 0 {
      fields.add("authors", .array(authors.map(PartAuthor.form.json)))
      fields.add("author_count", integer: authorCount)
    }
    return fields.json
  }
}

extension KeyExplanation.Author {
  fileprivate static let answered: [JSONSchema.Field] = [.agent, .timestamp, .logical, .revision]

  var fields: WireFields {
    var fields = WireFields()
    fields.add("agent_id", .string(agent.name))
    fields.add(timestamp)
    fields.add("revision", integer: revision)
    return fields
  }

  var json: StateValue { fields.json }
}

extension KeyExplanation.Source {
  fileprivate static let answered = KeyExplanation.Author.answered + [.anything("value"), .number("restored_by")]

  /// `{value, agent_id, timestamp, revision, restored_by?}`; `revision` is where it first entered.
  fileprivate func fields(of part: KeyExplanation.Part) -> WireFields {
    var fields = author.fields
    if case .element = part {} else { fields.add("value", value) }
    fields.add("restored_by", restoredBy.map { .int($0) })
    return fields
  }
}

extension KeyExplanation.Rule {
  /// A word from a closed list, for programs.
  public var code: String {
    switch self {
    case .earlierTime: "earlier_time"
    case .smallerName: "smaller_name"
    case .smallerValue: "smaller_value"
    case .overwritten: "overwritten"
    case .removed: "removed"
    case .rewound: "rewound"
    }
  }

  /// Who did it; nobody where two writes stood side by side.
  public var author: KeyExplanation.Author? {
    switch self {
    case .earlierTime, .smallerName, .smallerValue: nil
    case .overwritten(let author), .removed(let author), .rewound(let author): author
    }
  }
}

extension KeyExplanation.PartReason {
  fileprivate static let answered: [JSONSchema.Field] = [
    .text("field"), .anything("element"), .record("shown", KeyExplanation.Source.answered),
    .list(
      "lost",
      KeyExplanation.Source.answered + [.text("rule").required, .record("by", KeyExplanation.Author.answered)]
    ).required,
    .number("lost_count").required, .list("survived", KeyExplanation.Author.answered).required,
  ]

  /// `{field or element?, shown?: source, lost: [source with rule and by?], lost_count, survived}`.
  fileprivate var json: StateValue {
    var fields = WireFields()
    fields.add(part)
    fields.add("shown", shown?.fields(of: part).json)
    fields.add(
      "lost",
      .array(
        lost.map { loss in
          var fields = loss.source.fields(of: part)
          fields.add("rule", text: loss.rule.code)
          fields.add("by", loss.rule.author?.json)
          return fields.json
        }))
    fields.add("lost_count", integer: lostCount)
    fields.add("survived", .array(survived.map(\.json)))
    return fields.json
  }
}

extension KeyExplanation.ShareReason {
  fileprivate static let answered: [JSONSchema.Field] = [
    .agent, .number("share").required, .number("entries").required,
    .list("last", KeyExplanation.Author.answered + [.number("amount").required, .flag("rewind")]).required,
  ]

  /// `{agent_id, share, entries, last: [{amount, agent_id, timestamp, revision, rewind?}]}`.
  fileprivate var json: StateValue {
    var fields = WireFields()
    fields.add("agent_id", .string(agent.name))
    fields.add("share", .int(share))
    fields.add("entries", integer: entries)
    fields.add(
      "last",
      .array(
        last.map { step in
          var fields = step.author.fields
          fields.add("amount", .int(step.amount))
          if step.isRewind { fields.add("rewind", true) }
          return fields.json
        }))
    return fields.json
  }
}
