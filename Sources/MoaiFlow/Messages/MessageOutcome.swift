import MoaiCRDT

/// The answer to a command about messages that was applied.
package enum MessageOutcome: Sendable, Hashable {
  /// In the order in which they were given, and to how many mailboxes they came.
  case sent([MessageID], recipients: Int)
  /// Empty: nothing was there that is not hidden.
  case received([Delivery])
  /// How many of them were still there.
  case acknowledged(Int)
}

/// That a message was delivered.
package struct Delivery: Sendable, Hashable {
  package let message: MessageID
  /// 1 for the first.
  package let number: Int
  /// Until when it is hidden, in milliseconds since 1970 of journal time.
  package let hiddenUntil: Int64

  package init(message: MessageID, number: Int, hiddenUntil: Int64) {
    self.message = message
    self.number = number
    self.hiddenUntil = hiddenUntil
  }
}

// MARK: - Binary form

extension MessageOutcome {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .sent(let ids, let recipients):
      writer.byte(1)
      writer.count(ids.count)
      for id in ids { writer.message(id) }
      writer.count(recipients)
    case .received(let deliveries):
      writer.byte(2)
      writer.count(deliveries.count)
      for delivery in deliveries {
        writer.message(delivery.message)
        writer.count(delivery.number)
        writer.signed(delivery.hiddenUntil)
      }
    case .acknowledged(let count):
      writer.byte(3)
      writer.count(count)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("outcome.message") {
    case 1:
      var ids: [MessageID] = []
      for _ in 0..<(try reader.count("outcome.sent", bytesPerElement: 11, limit: MessageID.indexRange.count)) {
        ids.append(try reader.message("outcome.message.id"))
      }
      self = .sent(ids, recipients: Int(clamping: try reader.varint("outcome.recipients")))
    case 2:
      var deliveries: [Delivery] = []
      let limit = MessageCommand.receiveRange.upperBound
      for _ in 0..<(try reader.count("outcome.received", bytesPerElement: 13, limit: limit)) {
        let id = try reader.message("outcome.message.id")
        let number = Int(clamping: try reader.varint("outcome.delivery"))
        deliveries.append(
          Delivery(message: id, number: number, hiddenUntil: try reader.signed("outcome.hidden_until")))
      }
      self = .received(deliveries)
    case 3: self = .acknowledged(Int(clamping: try reader.varint("outcome.acknowledged")))
    case let tag: throw reader.failure(.malformed("\(tag) is not an outcome"), "outcome.message")
    }
  }
}
