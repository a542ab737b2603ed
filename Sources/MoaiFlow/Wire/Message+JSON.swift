import MoaiCRDT

extension Message {
  package static let form = JSONRecord<Message>(
    .field("id", \.id, .message), .field("from", \.sender, .author), .field("body", \.body, .anything),
    .field("sent_at", \.sentAt, .instant), .field("delivery", \.delivery, .count),
    .optional("reply_to", \.replyTo, .message), .optional("hidden_until", \.hiddenUntil, .instant),
    .optional("path", \.path, .list(.author))
  ) {
    Message(
      id: $0, sender: $1, body: $2, sentAt: $3, replyTo: $5, delivery: $4, hiddenUntil: $6, path: $7)
  }

  package var json: StateValue { Message.form.json(of: self) }

  package init(answer fields: WireObject) throws(WireError) { self = try Message.form.read(fields) }
}

extension MessagePage {
  package static let form = JSONRecord<MessagePage>(
    .field("messages", \.messages, .list(Message.form.form)), .nullable("next", \.next, .message),
    .field("revision", \.revision, .integer)
  ) { MessagePage(messages: $0, next: $1, revision: $2) }

  package var json: StateValue { MessagePage.form.json(of: self) }

  package init(answer fields: WireObject) throws(WireError) { self = try MessagePage.form.read(fields) }
}

extension JSONForm where Value == MessageID {
  static var message: JSONForm { .name("must be the id of a message") { MessageID($0) } }
}

extension JSONForm where Value == OutgoingMessage.Recipient {
  /// An agent, or `*`.
  fileprivate static var recipient: JSONForm {
    JSONForm(
      schema: ["type": "string"],
      write: { if case .agent(let agent) = $0 { .string(agent.name) } else { "*" } },
      read: { json, place throws(WireError) in
        let name = try WireObject.text(json, place).string
        do throws(NameError) { return name == "*" ? .everyone : .agent(try AgentID(name)) } catch {
          throw WireError(place, error.problem)
        }
      })
  }
}

extension OutgoingMessage {
  package static let form = JSONRecord<OutgoingMessage>(
    .field("to", \.recipient, .recipient), .field("body", \.body, .anything),
    .optional("reply_to", \.replyTo, .message),
    .optional("reply_within_ms", \.replyWithinMilliseconds, .integer(in: replyRange)), .mark("routed", \.isRouted)
  ) { OutgoingMessage(to: $0, $1, replyTo: $2, replyWithinMilliseconds: $3, isRouted: $4) }

  package var json: StateValue { OutgoingMessage.form.json(of: self) }

  /// One of a list.
  package init(json: StateValue, at place: JSONPointer) throws(WireError) {
    self = try OutgoingMessage.form.read(try WireObject(json, at: place, allowing: OutgoingMessage.form.names))
  }

  var summary: String {
    let name =
      switch recipient {
      case .everyone: "everyone"
      case .agent(let agent): "\(agent)"
      }
    return "to \(name): \(JSONWriter.text(body, style: .spaced))"
  }
}

extension MessageCommand: FacetCommand {
  var name: UTF8String { "message" }

  /// In a log: the name of what was asked, with its fields.
  var json: StateValue {
    switch self {
    case .send(let messages): return ["send": .array(messages.map(\.json))]
    case .receive(let limit, let visibility, let replyTo):
      var content = WireFields()
      content.add("max", integer: limit)
      content.add("visibility_ms", .int(visibility))
      content.add("reply_to", replyTo.map { StateValue($0.description) })
      return ["receive": content.json]
    case .acknowledge(let ids): return ["acknowledge": .array(ids.map { StateValue($0.description) })]
    }
  }

  /// In a few words.
  var summary: String {
    switch self {
    case .send(let messages): messages.map(\.summary).joined(separator: "; ")
    case .receive(let limit, _, _): "receive \(limit)"
    case .acknowledge(let ids): "acknowledge \(ids.map(\.description).joined(separator: ", "))"
    }
  }
}

extension MessageOutcome: FacetOutcome {
  static let tag: UInt8 = 14

  var result: Outcome.Result { .message(self) }
  var name: UTF8String { "message" }

  /// `{sent: [id…], recipients}`, `{received: [{id, delivery, hidden_until}]}` or `{acknowledged}`.
  package var json: StateValue {
    switch self {
    case .sent(let ids, let recipients):
      return ["sent": .array(ids.map { StateValue($0.description) }), "recipients": .int(Int64(recipients))]
    case .received(let deliveries):
      let received: [StateValue] = deliveries.map {
        [
          "id": StateValue($0.message.description), "delivery": .int(Int64($0.number)),
          "hidden_until": StateValue(Timestamp(milliseconds: $0.hiddenUntil).rfc3339),
        ]
      }
      return ["received": .array(received)]
    case .acknowledged(let count): return ["acknowledged": .int(Int64(count))]
    }
  }
}
