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

  var hasLineBreak: Bool { withBytes { $0.contains(UTF8String.lineFeed) } }
  var endsLine: Bool { string.utf8.last == UTF8String.lineFeed }
  package var lineCount: Int { withBytes { $0.count { $0 == UTF8String.lineFeed } } + (count == 0 || endsLine ? 0 : 1) }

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
    while head < shorter, self[head] == other[head] { head += 1 }
    var tail = 0
    while head + tail < shorter, self[count - tail - 1] == other[other.count - tail - 1] { tail += 1 }
    return (head, tail)
  }

  /// The offset after the line that contains `offset`.
  func endOfLine(at offset: Int) -> Int {
    var end = offset
    // Skips eight bytes at a time while none of them is a line feed.
    while end + 8 <= count {
      let bits =
        UnsafeRawBufferPointer(self).loadUnaligned(fromByteOffset: end, as: UInt64.self) ^ 0x0A0A_0A0A_0A0A_0A0A
      guard (bits &- 0x0101_0101_0101_0101) & ~bits & 0x8080_8080_8080_8080 == 0 else { break }
      end += 8
    }
    while end < count, self[end] != UTF8String.lineFeed { end += 1 }
    return Swift.min(end + 1, count)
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
