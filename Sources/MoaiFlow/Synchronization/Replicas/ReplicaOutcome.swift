public import MoaiCRDT

/// The answer to a replica's command that the journal took.
package enum ReplicaOutcome: Sendable, Hashable {
  /// The delta's writes are in the state.
  case merged(StateOutcome)
  /// A rule refused the delta's writes: its numbers are used, its content is kept and listed until somebody resolves it.
  case kept(DeltaRefusal)
  /// What the replica may spend on the key from now on.
  case reserved(CounterRight)
  case closed
  case resolved
  case announced
}

/// Why the writes of a delta are not in the state.
public enum DeltaRefusal: Error, Sendable, Hashable {
  case state(StateRefusal)
  /// The replica's clock is ahead of the journal's by more than the drift bound (rule §1.6).
  case clockAhead(Timestamp, journalTime: Int64)
}

extension DeltaRefusal: CustomStringConvertible {
  public var description: String {
    switch self {
    case .state(let refusal): refusal.description
    case .clockAhead(let timestamp, let journalTime):
      "the device's clock is ahead: it wrote at \(timestamp.rfc3339), but the journal's time is "
        + "\(Timestamp(milliseconds: journalTime).rfc3339); set the clock and write again"
    }
  }

  /// A word from a closed list, for programs.
  public var code: String {
    switch self {
    case .state(let refusal): Refusal.state(refusal).code
    case .clockAhead: "clock_ahead"
    }
  }
}

// MARK: - Binary form

extension ReplicaOutcome {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .merged(let outcome):
      writer.byte(1)
      outcome.encode(into: &writer)
    case .kept(let refusal):
      writer.byte(2)
      refusal.encode(into: &writer)
    case .reserved(let right):
      writer.byte(3)
      writer.signed(right.down)
      writer.signed(right.up)
    case .closed: writer.byte(4)
    case .resolved: writer.byte(5)
    case .announced: writer.byte(6)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("outcome.replica") {
    case 1: self = .merged(try StateOutcome(from: &reader))
    case 2: self = .kept(try DeltaRefusal(from: &reader))
    case 3:
      let down = try reader.signed("outcome.right")
      self = .reserved(CounterRight(down: down, up: try reader.signed("outcome.right")))
    case 4: self = .closed
    case 5: self = .resolved
    case 6: self = .announced
    case let tag: throw reader.failure(.malformed("\(tag) is not an outcome"), "outcome.replica")
    }
  }
}

extension DeltaRefusal {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .state(let refusal):
      writer.byte(1)
      refusal.encode(into: &writer)
    case .clockAhead(let timestamp, let journalTime):
      writer.byte(2)
      writer.timestamp(timestamp)
      writer.signed(journalTime)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("refusal.delta") {
    case 1: self = .state(try StateRefusal(from: &reader))
    case 2:
      let timestamp = try reader.timestamp("refusal.timestamp")
      self = .clockAhead(timestamp, journalTime: try reader.signed("refusal.journal_time"))
    case let tag: throw reader.failure(.malformed("\(tag) is not a refusal"), "refusal.delta")
    }
  }
}
