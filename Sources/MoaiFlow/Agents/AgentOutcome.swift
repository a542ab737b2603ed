import MoaiCRDT

/// The answer to a command about agents that was applied.
package enum AgentOutcome: Sendable, Hashable {
  /// `isNew`: it was no member before.
  case registered(incarnation: Revision, isNew: Bool)
  case unregistered
  case failed
  case recovered
  case acknowledged
  /// A newer incarnation exists, the agent has left, or it was as the command says already (rule §7.4).
  case unchanged
}

// MARK: - Binary form

extension AgentOutcome {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .registered(let incarnation, let isNew):
      writer.byte(1)
      writer.varint(UInt64(incarnation))
      writer.bool(isNew)
    case .unregistered: writer.byte(2)
    case .failed: writer.byte(3)
    case .recovered: writer.byte(4)
    case .unchanged: writer.byte(5)
    case .acknowledged: writer.byte(6)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("outcome.agent") {
    case 1:
      let incarnation = try reader.revision("outcome.incarnation")
      self = .registered(incarnation: incarnation, isNew: try reader.bool("outcome.new"))
    case 2: self = .unregistered
    case 3: self = .failed
    case 4: self = .recovered
    case 5: self = .unchanged
    case 6: self = .acknowledged
    case let tag: throw reader.failure(.malformed("\(tag) is not an outcome"), "outcome.agent")
    }
  }
}
