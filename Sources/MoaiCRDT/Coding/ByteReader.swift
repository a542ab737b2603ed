/// Why bytes could not be decoded, and where.
public struct DecodingFailure: Error, Hashable, Sendable {
  public enum Reason: Hashable, Sendable {
    /// The input ended inside the field.
    case truncated
    /// Bytes follow the end of the value.
    case trailingBytes
    /// The bytes are no value of this field; the text says what was expected.
    case malformed(String)
    /// A valid value in a form that the encoder never writes; the text says what the canonical form is.
    case notCanonical(String)
    /// More elements, bytes or levels than the limit allows.
    case overLimit(String)
    /// A version of the encoding that this reader does not know.
    case unknownVersion(UInt64)
  }

  public let reason: Reason
  /// The field that was being read, in the words of `docs/internals/Encoding.md`.
  public let field: String
  /// Bytes from the start of the input.
  public let offset: Int

  public init(_ reason: Reason, field: String, offset: Int) {
    self.reason = reason
    self.field = field
    self.offset = offset
  }
}

extension DecodingFailure: CustomStringConvertible {
  public var description: String {
    let what =
      switch reason {
      case .truncated: "unexpected end of input"
      case .trailingBytes: "unexpected bytes after the end"
      case .malformed(let text): text
      case .notCanonical(let text): "not canonical: \(text)"
      case .overLimit(let text): "over the limit: \(text)"
      case .unknownVersion(let version): "encoding version \(version) is unknown"
      }
    return "\(field) at byte \(offset): \(what)"
  }
}

/// Reads what ``ByteWriter`` wrote, from input that nobody vouches for.
///
/// Every length is checked against the bytes that are really there before anything is allocated, so memory stays
/// proportional to the input; what texts share with each other stands there once and has a bound of its own. A number in
/// more bytes than it needs is refused: one value has one encoding.
public struct ByteReader: Sendable {
  @usableFromInline let bytes: [UInt8]
  @usableFromInline var position = 0
  /// Bytes of the texts so far that stand in the input only once.
  private var sharedBytes = 0

  public init(_ bytes: [UInt8]) {
    self.bytes = bytes
  }

  /// Bytes that were read.
  @inlinable
  public var offset: Int { position }

  public var remaining: Int { bytes.count - offset }
  public var isAtEnd: Bool { offset == bytes.count }

  @inlinable
  public func failure(_ reason: DecodingFailure.Reason, _ field: String) -> DecodingFailure {
    DecodingFailure(reason, field: field, offset: offset)
  }

  @inlinable
  public mutating func byte(_ field: String) throws(DecodingFailure) -> UInt8 {
    guard offset < bytes.count else { throw failure(.truncated, field) }
    defer { position += 1 }
    return bytes[offset]
  }

  @inlinable
  public mutating func varint(_ field: String) throws(DecodingFailure) -> UInt64 {
    // Most numbers are small.
    if offset < bytes.count, bytes[offset] < 0x80 {
      position += 1
      return UInt64(bytes[offset - 1])
    }
    return try longVarint(field)
  }

  @usableFromInline
  mutating func longVarint(_ field: String) throws(DecodingFailure) -> UInt64 {
    let start = offset
    var value: UInt64 = 0
    var shift: UInt64 = 0
    while true {
      let next = try byte(field)
      let bits = UInt64(next & 0x7F)
      if shift == 63, next > 1 {
        throw DecodingFailure(.malformed("a number must fit in 64 bits"), field: field, offset: start)
      }
      value |= bits << shift
      if next & 0x80 == 0 {
        if next == 0, shift > 0 {
          throw DecodingFailure(.notCanonical("a number cannot have leading zeros"), field: field, offset: start)
        }
        return value
      }
      shift += 7
    }
  }

  @inlinable
  public mutating func signed(_ field: String) throws(DecodingFailure) -> Int64 {
    let zigzag = try varint(field)
    return Int64(bitPattern: zigzag >> 1) ^ -Int64(bitPattern: zigzag & 1)
  }

  /// An element count whose elements take at least `bytesPerElement` bytes each, at most `limit` of them.
  public mutating func count(
    _ field: String, bytesPerElement: Int = 1, limit: Int = .max
  ) throws(DecodingFailure) -> Int {
    let start = offset
    let value = try varint(field)
    guard value <= UInt64(limit) else {
      throw DecodingFailure(.overLimit("\(value), at most \(limit)"), field: field, offset: start)
    }
    // Most are counts of bytes, and a division is slow.
    let fits = bytesPerElement <= 1 ? remaining : remaining / bytesPerElement
    guard bytesPerElement == 0 || value <= UInt64(fits) else {
      throw DecodingFailure(.truncated, field: field, offset: start)
    }
    return Int(value)
  }

  public mutating func bool(_ field: String) throws(DecodingFailure) -> Bool {
    switch try byte(field) {
    case 0: return false
    case 1: return true
    case let other:
      throw DecodingFailure(.malformed("a boolean must be 0 or 1, not \(other)"), field: field, offset: offset - 1)
    }
  }

  public mutating func fixed64(_ field: String) throws(DecodingFailure) -> UInt64 {
    guard remaining >= 8 else { throw failure(.truncated, field) }
    defer { position += 8 }
    return bytes.withUnsafeBytes { UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt64.self)) }
  }

  public mutating func string(_ field: String, limit: Int = .max) throws(DecodingFailure) -> String {
    let length = try count(field, limit: limit)
    let start = offset
    guard let text = string(in: skip(length)) else {
      throw DecodingFailure(.malformed("invalid UTF-8"), field: field, offset: start)
    }
    return text
  }

  public mutating func blob(_ field: String, limit: Int = .max) throws(DecodingFailure) -> [UInt8] {
    let length = try count(field, limit: limit)
    defer { position += length }
    return Array(bytes[offset..<offset + length])
  }

  /// Steps over `length` bytes, which ``count(_:bytesPerElement:limit:)`` has checked to be there.
  mutating func skip(_ length: Int) -> Range<Int> {
    defer { position += length }
    return offset..<offset + length
  }

  /// Counts bytes that a text shares with the one before it; false if they are more than `limit` in all.
  mutating func takeShared(_ count: Int, limit: Int) -> Bool {
    guard count <= limit - sharedBytes else { return false }
    sharedBytes += count
    return true
  }

  /// Everything that is left.
  package mutating func rest() -> [UInt8] {
    defer { position = bytes.count }
    return Array(bytes[offset...])
  }

  /// Refuses bytes behind the end of the value.
  public func finish(_ field: String) throws(DecodingFailure) {
    guard isAtEnd else { throw failure(.trailingBytes, field) }
  }
}
