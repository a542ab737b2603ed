import MoaiCRDT

/// What may be asked of mailboxes (rules §9.6, §9.7). Author: who sends, or whose mailbox it is.
package enum MessageCommand: Sendable, Hashable {
  /// All of them or none.
  case send([OutgoingMessage])
  /// Takes up to `limit` messages, the oldest first, and hides them for so many milliseconds. `replyTo`: only replies to that one.
  case receive(limit: Int, visibilityMilliseconds: Int64, replyTo: MessageID?)
  /// Removes messages that were dealt with, dead ones too.
  case acknowledge([MessageID])
}

extension MessageCommand {
  static let receiveRange = 1...100
  static let acknowledgeLimit = 1_000
  /// Milliseconds: from what a short call takes to a day.
  package static let visibilityRange: ClosedRange<Int64> = 100...86_400_000

  /// Refuses what nobody may ask, naming the field.
  func check() throws(SwarmError) {
    try checkForm()
    guard case .send(let messages) = self else { return }
    for (index, message) in messages.enumerated() {
      guard case .agent(let agent) = message.recipient else { continue }
      try agent.checkIsMember(messages.count == 1 ? "/to" : "/messages/\(index)/to")
    }
  }

  /// The same for what a journal holds.
  private func checkForm() throws(SwarmError) {
    switch self {
    case .send(let messages):
      guard !messages.isEmpty else { throw .invalid(field: "/messages", "must have at least one message") }
      if messages.count == 1 { try messages[0].check() } else { try messages.check("/messages") }
    case .receive(let limit, let visibility, _):
      guard MessageCommand.receiveRange ~= limit else {
        throw .invalid(field: "/max", "must be between 1 and \(MessageCommand.receiveRange.upperBound), not \(limit)")
      }
      guard MessageCommand.visibilityRange ~= visibility else {
        let range = MessageCommand.visibilityRange
        throw .invalid(
          field: "/visibility_ms", "must be between \(range.lowerBound) and \(range.upperBound), not \(visibility)")
      }
    case .acknowledge(let ids):
      guard 1...MessageCommand.acknowledgeLimit ~= ids.count else {
        throw .invalid(field: "/ids", "must have 1 to \(MessageCommand.acknowledgeLimit) ids, not \(ids.count)")
      }
    }
  }
}

// MARK: - Binary form

extension MessageCommand {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .send(let messages):
      writer.byte(1)
      writer.messages(messages)
    case .receive(let limit, let visibility, let replyTo):
      writer.byte(2)
      writer.count(limit)
      writer.signed(visibility)
      writer.optionalMessage(replyTo)
    case .acknowledge(let ids):
      writer.byte(3)
      writer.count(ids.count)
      for id in ids { writer.message(id) }
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("message") {
    case 1: self = .send(try reader.messages("message.send"))
    case 2:
      let limit = Int(clamping: try reader.varint("receive.limit"))
      let visibility = try reader.signed("receive.visibility_ms")
      self = .receive(
        limit: limit, visibilityMilliseconds: visibility, replyTo: try reader.optionalMessage("receive.reply_to"))
    case 3:
      var ids: [MessageID] = []
      for _ in 0..<(try reader.count("ack.ids", bytesPerElement: 11, limit: MessageCommand.acknowledgeLimit)) {
        ids.append(try reader.message("ack.id"))
      }
      self = .acknowledge(ids)
    case let tag: throw reader.failure(.malformed("\(tag) is not a message command"), "message")
    }
    do { try checkForm() } catch { throw reader.failure(.malformed("\(error)"), "message") }
  }
}
