extension Bytes {
  var trimmed: Bytes {
    var start = 0
    var end = count
    while start < end, self[start].isSpace { start += 1 }
    while start < end, self[end - 1].isSpace { end -= 1 }
    return part(start..<end)
  }

  func rest(from offset: Int) -> Bytes { part(Swift.min(offset, count)..<count) }

  /// Whether the byte at an offset is this ASCII character.
  func has(_ character: Unicode.Scalar, at offset: Int) -> Bool {
    offset >= 0 && offset < count && self[offset] == UInt8(ascii: character)
  }

  /// The offset of the first byte from `offset` on that fails a test.
  func skipping(from offset: Int = 0, while test: (UInt8) -> Bool) -> Int {
    var offset = offset
    while offset < count, test(self[offset]) { offset += 1 }
    return offset
  }

  /// The offset after the quoted string that starts at an offset, or nil if the line does not close it.
  func endOfQuote(at start: Int) -> Int? {
    var offset = start + 1
    while offset < count, self[offset] != self[start] {
      offset += has("\\", at: offset) && has("\"", at: start) ? 2 : 1
    }
    return offset < count ? offset + 1 : nil
  }

  func hasQuote(at offset: Int) -> Bool { has("\"", at: offset) || has("'", at: offset) }

  /// The text up to a `#` outside quotation marks.
  var beforeComment: Bytes {
    var offset = 0
    while offset < count, !has("#", at: offset) {
      offset = hasQuote(at: offset) ? endOfQuote(at: offset) ?? count : offset + 1
    }
    return part(0..<offset).trimmed
  }

  /// Whether a mapping in braces has one key twice.
  func repeatsInlineKey(endingWith separator: Unicode.Scalar) -> Bool {
    // For each open bracket, the keys so far. A list has none.
    var open: [Set<Digest>?] = []
    var start = 0
    var offset = 0
    while offset < count {
      if has("{", at: offset) || has("[", at: offset) { open.append(has("{", at: offset) ? [] : nil) }
      if has("}", at: offset) || has("]", at: offset) { _ = open.popLast() }
      if has(separator, at: offset), start >= 0, !open.isEmpty {
        if open[open.count - 1]?.insert(Digest(part(start..<offset).trimmed)).inserted == false { return true }
        start = -1
      }
      if has("{", at: offset) || has(",", at: offset) { start = offset + 1 }
      offset = hasQuote(at: offset) ? endOfQuote(at: offset) ?? count : offset + 1
    }
    return false
  }
}
