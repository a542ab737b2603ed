package import MoaiCRDT

// Text is split by its bytes. Swift's characters would join "\r\n" and compare unnormalized Unicode as equal.
extension UTF8String {
  static let lineFeed = UInt8(ascii: "\n")

  package init(bytes: some Collection<UInt8>) { self.init(String(decoding: bytes, as: UTF8.self)) }

  package init(joining parts: some Sequence<UTF8String>) {
    var text = ""
    for part in parts { text += part.string }
    self.init(text)
  }

  package func withBytes<Result>(_ body: (UnsafeBufferPointer<UInt8>) -> Result) -> Result {
    var text = string
    return text.withUTF8(body)
  }

  package var hasLineBreak: Bool { withBytes { $0.startOfLine(at: $0.count) > 0 } }
  var endsLine: Bool { string.utf8.last == UTF8String.lineFeed }
  package var lineCount: Int { withBytes(\.lineBreakCount) + (count == 0 || endsLine ? 0 : 1) }

  /// The lines with their line breaks. The last line may lack one.
  package var lines: [UTF8String] {
    withBytes { bytes in
      var lines: [UTF8String] = []
      var start = 0
      while start < bytes.count {
        let end = bytes.endOfLine(at: start)
        lines.append(UTF8String(bytes: UnsafeBufferPointer(rebasing: bytes[start..<end])))
        start = end
      }
      return lines
    }
  }

  /// The byte offsets of the first `limit` occurrences of a non-empty text, which may overlap. O(n + m).
  package func offsets(of wanted: UTF8String, limit: Int) -> [Int] {
    withBytes { $0.starts(of: Array(wanted.string.utf8), limit: limit) }
  }
}

extension Bytes {
  func part(_ range: Range<Int>) -> Bytes { Bytes(rebasing: self[range]) }

  /// Whether it has a letter, a digit or a character outside ASCII. Blank lines and rules such as `---` do not.
  var hasWord: Bool { contains(where: \.isWordByte) }

  /// The numbers of bytes that two texts share at their start, and then at their end.
  func sharedEnds(with other: Bytes) -> (head: Int, tail: Int) {
    let shorter = Swift.min(count, other.count)
    var head = 0
    while head + 8 <= shorter, word(at: head) == other.word(at: head) { head += 8 }
    while head < shorter, self[head] == other[head] { head += 1 }
    return (head, sharedTail(with: other, atMost: shorter - head))
  }

  func sharedTail(with other: Bytes, atMost limit: Int) -> Int {
    var tail = 0
    while tail + 8 <= limit, word(at: count - tail - 8) == other.word(at: other.count - tail - 8) { tail += 8 }
    while tail < limit, self[count - tail - 1] == other[other.count - tail - 1] { tail += 1 }
    return tail
  }

  /// The offset after the line that contains `offset`.
  func endOfLine(at offset: Int) -> Int {
    var end = offset
    // Skips eight bytes at a time while none of them is a line feed.
    while end + 8 <= count {
      guard word(at: end).marks(of: UTF8String.lineFeed) == 0 else { break }
      end += 8
    }
    while end < count, self[end] != UTF8String.lineFeed { end += 1 }
    return Swift.min(end + 1, count)
  }

  /// The offset of the line that contains `offset`.
  func startOfLine(at offset: Int) -> Int {
    var start = offset
    while start >= 8, word(at: start - 8).marks(of: UTF8String.lineFeed) == 0 { start -= 8 }
    while start > 0, self[start - 1] != UTF8String.lineFeed { start -= 1 }
    return start
  }

  var lineBreakCount: Int {
    var breaks = 0
    var offset = 0
    while offset + 8 <= count {
      breaks += word(at: offset).marks(of: UTF8String.lineFeed).markCount
      offset += 8
    }
    return breaks + self[offset...].count { $0 == UTF8String.lineFeed }
  }

  /// The eight bytes from an offset on.
  @inline(__always)
  func word(at offset: Int) -> UInt64 {
    UnsafeRawPointer(baseAddress.unsafelyUnwrapped).loadUnaligned(fromByteOffset: offset, as: UInt64.self)
  }
}

extension UInt64 {
  /// The lowest bit of each byte.
  static var lowBits: UInt64 { 0x0101_0101_0101_0101 }

  /// The number of bytes that ``marks(of:)`` has marked. Baseline x86-64 has no instruction for `nonzeroBitCount`.
  @inline(__always)
  var markCount: Int { Int(truncatingIfNeeded: ((self >> 7) &* .lowBits) >> 56) }

  /// The highest bit of each of its bytes that has this value.
  @inline(__always)
  func marks(of byte: UInt8) -> UInt64 {
    let bits = self ^ (UInt64(byte) &* .lowBits)
    return ~(((bits & 0x7F7F_7F7F_7F7F_7F7F) &+ 0x7F7F_7F7F_7F7F_7F7F) | bits | 0x7F7F_7F7F_7F7F_7F7F)
  }
}

extension UInt8 {
  package var isSpace: Bool { isBlank || isEndOfLine }
  package var isBlank: Bool { self == UInt8(ascii: " ") || self == UInt8(ascii: "\t") }
  package var isEndOfLine: Bool { self == UInt8(ascii: "\n") || self == UInt8(ascii: "\r") }
  var isDecimalDigit: Bool { self >= UInt8(ascii: "0") && self <= UInt8(ascii: "9") }

  /// Whether it is a letter, a digit or part of a character outside ASCII.
  var isWordByte: Bool {
    self >= 0x80 || isDecimalDigit || self | 0x20 >= UInt8(ascii: "a") && self | 0x20 <= UInt8(ascii: "z")
  }
}
