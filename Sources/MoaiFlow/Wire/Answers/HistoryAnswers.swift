import MoaiCRDT

extension RewindTarget {
  init(answer fields: WireObject) throws(WireError) {
    if let agent = try fields.optionalAgent("agent_id") {
      self = .agent(agent, since: try fields.integer("since"))
    } else {
      self = .revision(try fields.integer("revision"))
    }
  }
}

extension KeyExplanation {
  package init(answer fields: WireObject) throws(WireError) {
    func author(_ name: String) throws(WireError) -> Author? {
      try fields.optionalObject(name).map { fields throws(WireError) in try Author(answer: fields) }
    }
    self.init(
      key: try fields.key(),
      reading: try fields.optionalObject("reading").map { fields throws(WireError) in try StateReading(answer: fields)
      },
      type: try fields.choice(required: "crdt_type", of: CRDTType.self), created: try author("created"),
      deleted: try author("deleted"), deletions: try fields.count("deletions"),
      parts: try fields.list("parts") { fields throws(WireError) in try PartReason(answer: fields) },
      partCount: try fields.count("part_count"),
      shares: try fields.list("shares") { fields throws(WireError) in try ShareReason(answer: fields) },
      shareCount: try fields.count("share_count"), horizon: try fields.integer("horizon"),
      authors: try fields.list("authors", PartAuthor.form.read),
      authorCount: Int(clamping: try fields.optionalInteger("author_count") ?? 0))
  }
}

extension KeyExplanation.Author {
  fileprivate init(answer fields: WireObject) throws(WireError) {
    self.init(
      agent: try fields.agent(), timestamp: try fields.timestamp(), revision: try fields.integer("revision"))
  }
}

extension KeyExplanation.Part {
  fileprivate init(answer fields: WireObject) throws(WireError) {
    if let field = fields.object["field"] {
      self = .field(try WireObject.text(field, fields.place.appending("field")))
    } else if let element = fields.object["element"] {
      self = .element(element)
    } else {
      self = .whole
    }
  }
}

extension KeyExplanation.Source {
  fileprivate init(answer fields: WireObject, of part: KeyExplanation.Part) throws(WireError) {
    let value: StateValue
    if case .element = part { value = .null } else { value = try fields.required("value") }
    self.init(
      value: value, author: try KeyExplanation.Author(answer: fields),
      restoredBy: try fields.optionalInteger("restored_by"))
  }
}

extension KeyExplanation.Rule {
  fileprivate init(answer fields: WireObject) throws(WireError) {
    func by() throws(WireError) -> KeyExplanation.Author { try KeyExplanation.Author(answer: try fields.object("by")) }
    switch try fields.text("rule").string {
    case "earlier_time": self = .earlierTime
    case "smaller_name": self = .smallerName
    case "smaller_value": self = .smallerValue
    case "overwritten": self = .overwritten(try by())
    case "removed": self = .removed(try by())
    case "rewound": self = .rewound(try by())
    case let other:
      throw WireError(
        fields.place.appending("rule"), "\(other) is not a merge rule that this version knows; upgrade MoaiFlow")
    }
  }
}

extension KeyExplanation.PartReason {
  fileprivate init(answer fields: WireObject) throws(WireError) {
    let part = try KeyExplanation.Part(answer: fields)
    self.init(
      part: part,
      shown: try fields.optionalObject("shown").map { fields throws(WireError) in
        try KeyExplanation.Source(answer: fields, of: part)
      },
      lost: try fields.list("lost") { fields throws(WireError) in
        KeyExplanation.Loss(
          source: try KeyExplanation.Source(answer: fields, of: part), rule: try KeyExplanation.Rule(answer: fields))
      },
      lostCount: try fields.count("lost_count"),
      survived: try fields.list("survived") { fields throws(WireError) in try KeyExplanation.Author(answer: fields) })
  }
}

extension KeyExplanation.ShareReason {
  fileprivate init(answer fields: WireObject) throws(WireError) {
    self.init(
      agent: try fields.agent(), share: try fields.integer("share"), entries: try fields.count("entries"),
      last: try fields.list("last") { fields throws(WireError) in
        Step(
          author: try KeyExplanation.Author(answer: fields), amount: try fields.integer("amount"),
          isRewind: try fields.flag("rewind"))
      })
  }
}
