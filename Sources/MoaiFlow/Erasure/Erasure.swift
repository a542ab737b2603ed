import MoaiCRDT

/// Moves the horizon, and removes the earlier content that the state still holds (rule §6.7).
package struct Erasure: Sendable, Hashable {
  /// A wider scope costs more, and gives up more stored responses.
  package enum Scope: UInt8, Sendable {
    /// Covers the entries since the previous horizon. Every retry still gets its outcome.
    case expired = 0
    /// Covers the whole state, and prunes the responses that name a key that is gone.
    case quiet = 1
    /// Also prunes the responses to all other writes (rule §4.11).
    case everything = 2
  }

  package let horizon: Revision
  package let scope: Scope
}

extension Erasure {
  var release: HorizonRelease { scope == .everything ? .answers : .deletions }

  func encode(into writer: inout ByteWriter) {
    writer.varint(UInt64(horizon))
    writer.byte(scope.rawValue)
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    horizon = try reader.revision("erasure.horizon")
    let number = try reader.byte("erasure.scope")
    guard let scope = Scope(rawValue: number) else {
      throw reader.failure(.malformed("\(number) is not a scope"), "erasure.scope")
    }
    self.scope = scope
  }
}
