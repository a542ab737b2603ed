/// A position in a line of Markdown, before its next character that is not white space.
struct MarkdownCursor {
  /// The line from this position on, without the white space at its end.
  private(set) var rest: Bytes
  /// The columns of white space before ``rest`` that no container has consumed.
  var indent = 0
  private var column = 0

  init(_ line: Bytes) {
    var end = line.count
    while end > 0, line[end - 1].isSpace { end -= 1 }
    rest = line.part(0..<end)
    advance(by: 0)
  }

  /// Whether the line is indented too far to start a block other than code.
  var isIndented: Bool { indent >= 4 }

  /// How often the first character occurs in a row.
  var run: Int { rest.skipping { $0 == rest[0] } }

  /// The level of a heading such as `## Title`.
  var headingLevel: Int? { rest.has("#", at: 0) && run <= 6 && endsWord(at: run) ? run : nil }

  var opensFence: Bool {
    if rest.has("~", at: 0) { return run >= 3 }
    return rest.has("`", at: 0) && run >= 3 && !rest[run...].contains(rest[0])
  }

  var isThematicBreak: Bool {
    guard rest.has("-", at: 0) || rest.has("*", at: 0) || rest.has("_", at: 0) else { return false }
    return rest.skipping { $0 == rest[0] || $0.isBlank } == rest.count && rest.count { !$0.isBlank } >= 3
  }

  /// Consumes a `>` and one space after it.
  mutating func takeQuoteMarker() -> Bool {
    guard !isIndented, rest.has(">", at: 0) else { return false }
    advance(by: 1)
    indent = max(0, indent - 1)
    return true
  }

  /// Consumes the marker of a list item, and returns the indentation that the item's further lines need.
  ///
  /// - Parameter interruptsParagraph: if true, the item must have text, and its number must be 1.
  mutating func takeItemMarker(interruptsParagraph: Bool) -> Int? {
    let digits = rest.skipping(while: \.isDecimalDigit)
    let isBullet = rest.has("-", at: 0) || rest.has("*", at: 0) || rest.has("+", at: 0)
    let isNumber = digits > 0 && digits <= 9 && (rest.has(".", at: digits) || rest.has(")", at: digits))
    guard isBullet || isNumber, endsWord(at: digits + 1) else { return nil }
    if interruptsParagraph {
      guard rest.count > digits + 1, isBullet || Int(String(decoding: rest[..<digits], as: UTF8.self)) == 1 else {
        return nil
      }
    }
    let width = indent + digits + 1
    advance(by: digits + 1)
    // After five or more spaces, the item starts with indented code.
    let padding = rest.isEmpty || indent > 4 ? 1 : indent
    indent = max(0, indent - padding)
    return width + padding
  }

  private func endsWord(at offset: Int) -> Bool { offset == rest.count || rest[offset].isBlank }

  private mutating func advance(by count: Int) {
    column += count
    let start = column
    var offset = count
    while offset < rest.count, rest[offset].isBlank {
      column += rest.has("\t", at: offset) ? 4 - column % 4 : 1
      offset += 1
    }
    indent = column - start
    rest = rest.rest(from: offset)
  }
}
