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

  /// The words, each with the white space that follows it. Leading white space is a word of its own.
  var words: [UTF8String] {
    withBytes { bytes in
      var words: [UTF8String] = []
      var start = 0
      for index in bytes.indices where index + 1 == bytes.count || bytes[index].isBlank && !bytes[index + 1].isBlank {
        words.append(UTF8String(bytes: UnsafeBufferPointer(rebasing: bytes[start...index])))
        start = index + 1
      }
      return words
    }
  }

  /// Whether it has a letter, a digit or a character outside ASCII. Blank lines and rules such as `---` do not.
  var hasWord: Bool {
    string.utf8.contains { $0 >= 0x80 || 0x30...0x39 ~= $0 || 0x61...0x7A ~= $0 | 0x20 }
  }

  /// The numbers of bytes that two texts share at their start, and then at their end.
  func sharedEnds(with other: UTF8String) -> (head: Int, tail: Int) {
    withBytes { left in
      other.withBytes { right in
        let shorter = min(left.count, right.count)
        var head = 0
        while head < shorter, left[head] == right[head] { head += 1 }
        var tail = 0
        while head + tail < shorter, left[left.count - tail - 1] == right[right.count - tail - 1] { tail += 1 }
        return (head, tail)
      }
    }
  }

  /// Whether this line looks like an edit of the other: their equal ends make up most of the shorter one.
  func resembles(_ other: UTF8String) -> Bool {
    let shared = sharedEnds(with: other)
    return hasWord && other.hasWord && 3 * (shared.head + shared.tail) > 2 * min(count, other.count)
  }

  /// The byte offsets of the first `limit` occurrences of a non-empty text, which may overlap. O(n + m).
  package func offsets(of wanted: UTF8String, limit: Int) -> [Int] {
    // Knuth, Morris and Pratt, "Fast Pattern Matching in Strings", 1977.
    let pattern = Array(wanted.string.utf8)
    var borders = [Int](repeating: 0, count: pattern.count)
    func extend(_ length: Int, by byte: UInt8) -> Int {
      var length = length
      while length > 0, length == pattern.count || pattern[length] != byte { length = borders[length - 1] }
      return pattern[length] == byte ? length + 1 : 0
    }
    for index in pattern.indices.dropFirst() { borders[index] = extend(borders[index - 1], by: pattern[index]) }
    return withBytes { bytes in
      var offsets: [Int] = []
      var length = 0
      for index in bytes.indices where offsets.count < limit {
        length = extend(length, by: bytes[index])
        if length == pattern.count { offsets.append(index + 1 - length) }
      }
      return offsets
    }
  }
}

extension UnsafeBufferPointer<UInt8> {
  /// The offset after the line that contains `offset`.
  func endOfLine(at offset: Int) -> Int {
    var end = offset
    while end < count, self[end] != UTF8String.lineFeed { end += 1 }
    return Swift.min(end + 1, count)
  }
}

extension UInt8 {
  fileprivate var isBlank: Bool { self == 0x20 || 0x09...0x0D ~= self }
}
