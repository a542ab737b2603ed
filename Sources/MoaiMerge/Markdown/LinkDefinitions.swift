/// Finds link reference definitions, such as `[docs]: /docs "Title"`. An underline does not make them a heading.
enum LinkDefinitions {
  /// The number of lines that the definitions at the start of a paragraph take.
  ///
  /// - Parameter paragraph: trimmed lines, each with a line feed.
  static func lineCount(in paragraph: Bytes) -> Int {
    var offset = 0
    while let length = lengthOfDefinition(in: paragraph.rest(from: offset)) { offset += length }
    return paragraph[..<offset].count { $0 == UInt8(ascii: "\n") }
  }

  private static func lengthOfDefinition(in text: Bytes) -> Int? {
    guard let label = text.end(ofPair: "[", "]", at: 0), text.has(":", at: label),
      !text.part(1..<label - 1).trimmed.isEmpty,
      let destination = endOfDestination(at: text.skipping(from: label + 1, while: \.isSpace), in: text)
    else { return nil }
    let start = text.skipping(from: destination, while: \.isSpace)
    let title =
      text.end(ofPair: "\"", "\"", at: start) ?? text.end(ofPair: "'", "'", at: start)
      ?? text.end(ofPair: "(", ")", at: start)
    if start > destination, let title, text.has("\n", at: title) { return title + 1 }
    return text.has("\n", at: destination) ? destination + 1 : nil
  }

  private static func endOfDestination(at start: Int, in text: Bytes) -> Int? {
    if text.has("<", at: start) { return text.part(0..<text.endOfLine(at: start)).end(ofPair: "<", ">", at: start) }
    let end = text.skipping(from: start) { $0 > UInt8(ascii: " ") }
    var depth = 0
    var offset = start
    while offset < end, depth >= 0 {
      if text.has("(", at: offset) { depth += 1 }
      if text.has(")", at: offset) { depth -= 1 }
      offset += text.has("\\", at: offset) ? 2 : 1
    }
    return end > start && depth == 0 ? end : nil
  }
}

extension Bytes {
  /// The offset after a pair of delimiters. Nil if it is not closed, or has an unescaped opening delimiter inside.
  fileprivate func end(ofPair opening: Unicode.Scalar, _ closing: Unicode.Scalar, at start: Int) -> Int? {
    guard has(opening, at: start) else { return nil }
    var offset = start + 1
    while offset < count, !has(closing, at: offset), !has(opening, at: offset) {
      offset += has("\\", at: offset) ? 2 : 1
    }
    return has(closing, at: offset) ? offset + 1 : nil
  }
}
