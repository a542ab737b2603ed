package import MoaiFlow

/// A text for people and models, in which our lines stand between marks.
package struct MarkedText: SetupText {
  private static let first = "<!-- moai-flow: from here"
  private static let last = "<!-- moai-flow: to here"

  private let bytes: [UInt8]
  /// The lines with their marks, without the end of the last one.
  private let marked: Range<Int>?

  package init(_ bytes: [UInt8]) throws(SetupProblem) {
    if let fault = UTF8Fault(in: bytes[...]) {
      throw SetupProblem("is not valid UTF-8: \(fault), at \(TextPlace(of: fault.offset, in: bytes))")
    }
    self.bytes = bytes
    let firstLine = bytes.starts(with: TextMark.bytes) ? TextMark.bytes.count : 0
    guard let start = MarkedText.line(MarkedText.first, in: bytes, from: firstLine) else {
      marked = nil
      return
    }
    guard let end = MarkedText.line(MarkedText.last, in: bytes, from: start.upperBound) else {
      throw SetupProblem("has \"\(MarkedText.first) …\", but no line after it that says \"\(MarkedText.last) …\"")
    }
    marked = start.lowerBound..<end.upperBound
  }

  package func value(at place: SetupPlace) throws(SetupProblem) -> StateValue? {
    guard let marked else { return nil }
    let lines = String(decoding: bytes[marked], as: UTF8.self).split(
      omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    return StateValue(lines.dropFirst().dropLast().joined(separator: "\n"))
  }

  package func insertion(of part: SetupPart) throws(SetupProblem) -> Insertion {
    guard case .text(let text) = part.value else { return Insertion(offset: bytes.count, text: [], made: 0) }
    let lines =
      ["\(MarkedText.first); 'moai-flow init --undo' takes it out -->"]
      + text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init) + ["\(MarkedText.last) -->"]
    return MarkedText.end(of: bytes, TextStyle(of: bytes)).insertion(of: lines)
  }

  package func removing(_ place: SetupPlace, made: Int) throws(SetupProblem) -> [UInt8] {
    // A file can have several sections, for example after a merge.
    var sections = marked.map { [$0] } ?? []
    while let previous = sections.last,
      let start = MarkedText.line(MarkedText.first, in: bytes, from: previous.upperBound),
      let end = MarkedText.line(MarkedText.last, in: bytes, from: start.upperBound)
    {
      sections.append(start.lowerBound..<end.upperBound)
    }
    var rest = bytes
    for section in sections.reversed() {
      let end = rest[section.upperBound...].firstIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? rest.count
      rest.removeSubrange(MarkedText.gap(before: section.lowerBound, end: end, in: rest)..<end)
    }
    return rest
  }

  /// The first line from a place on that begins so, without its end.
  private static func line(_ beginning: String, in bytes: [UInt8], from place: Int) -> Range<Int>? {
    var start = place
    while start < bytes.count {
      let end = bytes[start...].firstIndex(where: \.isEndOfLine) ?? bytes.count
      if bytes[start..<end].drop(while: \.isBlank).starts(with: beginning.utf8) { return start..<end }
      start = end + 1
    }
    return nil
  }

  // MARK: The end of a text

  /// The end of a text, where lines are added as its author would.
  struct End {
    fileprivate let offset: Int
    fileprivate let newline: String
    /// What separates them from the lines before.
    fileprivate let gap: String
    fileprivate let isEnded: Bool

    func insertion(of lines: [String]) -> Insertion {
      let text = gap + lines.joined(separator: newline) + (isEnded ? newline : "")
      return Insertion(offset: offset, text: Array(text.utf8), made: 0)
    }
  }

  /// Where the gap begins that came with lines which stand between two places.
  static func gap(before start: Int, end: Int, in bytes: [UInt8]) -> Int {
    func withoutEndOfLine(_ place: Int) -> Int {
      guard bytes[..<place].last == UInt8(ascii: "\n") else { return place }
      return bytes[..<(place - 1)].last == UInt8(ascii: "\r") ? place - 2 : place - 1
    }
    let before = withoutEndOfLine(start)
    // The last line had no end, and has none again.
    if end == bytes.count, bytes.last != UInt8(ascii: "\n") { return withoutEndOfLine(before) }
    return withoutEndOfLine(before) < before ? before : start
  }

  static func end(of bytes: [UInt8], _ style: TextStyle) -> End {
    let text = bytes.starts(with: TextMark.bytes) ? bytes.dropFirst(TextMark.bytes.count) : bytes[...]
    let isEnded = text.last.map { $0 == UInt8(ascii: "\n") } ?? true
    let gap = text.isEmpty ? "" : isEnded ? style.newline : style.newline + style.newline
    return End(offset: bytes.count, newline: style.newline, gap: gap, isEnded: isEnded)
  }
}
