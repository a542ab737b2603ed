/// One line of a Markdown file, classified as far as a plan needs it.
struct MarkdownLine: Sendable {
  enum Kind: Equatable, Sendable {
    case blank
    case text
    /// A fence, or a line between two fences.
    case code(opens: Bool)
    case heading(level: Int)
    /// A list item. `number` is set for a numbered one.
    case item(number: Substring?)
  }

  /// Counted from 1.
  let number: Int
  let raw: Substring
  /// The columns before the first character.
  let indent: Int
  var kind: Kind
  /// The text after the heading's or the item's marker.
  var content: Substring

  var place: String { "line \(number)" }
  var level: Int? { if case .heading(let level) = kind { level } else { nil } }
  var isItem: Bool { if case .item = kind { true } else { false } }

  /// Splits a file into lines, without its front matter, HTML comments and horizontal rules.
  static func lines(of text: String) throws(PlanError) -> [MarkdownLine] {
    let all = text.split(omittingEmptySubsequences: false) { $0 == "\n" || $0 == "\r\n" || $0 == "\r" }
    var lines: [MarkdownLine] = []
    var fence: (marker: Substring, line: Int)?
    var comment: Int?
    for (offset, raw) in all.enumerated().dropFirst(frontMatterLength(all)) {
      var line = MarkdownLine(raw, number: offset + 1)
      let trimmed = raw.trimmed
      if let open = fence {
        line.kind = .code(opens: false)
        if trimmed.hasPrefix(open.marker), trimmed.allSatisfy({ $0 == open.marker.first }) { fence = nil }
      } else if comment != nil || trimmed.hasPrefix("<!--") {
        comment = trimmed.contains("-->") ? nil : comment ?? line.number
        continue
      } else if let marker = fenceMarker(trimmed) {
        (fence, line.kind) = ((marker, line.number), .code(opens: true))
      } else if isRule(trimmed) {
        // A rule of - or = directly below a paragraph makes that a heading.
        if let last = lines.last, last.kind == .text, last.indent == 0, lines.dropLast().last?.kind ?? .blank == .blank,
          "-=".contains(trimmed.prefix(1))
        {
          lines[lines.count - 1].kind = .heading(level: trimmed.first == "=" ? 1 : 2)
        }
        line.kind = .blank
      }
      lines.append(line)
    }
    if let fence { throw PlanError("line \(fence.line)", "this code block is not closed; end it with \(fence.marker)") }
    if let comment { throw PlanError("line \(comment)", "this comment is not closed; end it with -->") }
    return lines
  }

  private init(_ raw: Substring, number: Int) {
    (self.number, self.raw, content) = (number, raw, raw.trimmed)
    indent = raw.prefix(while: \.isWhitespace).reduce(0) { $1 == "\t" ? $0 + 4 - $0 % 4 : $0 + 1 }
    let word = content.prefix { !$0.isWhitespace }
    let rest = content[word.endIndex...].trimmed
    if content.isEmpty {
      kind = .blank
    } else if indent < 4, word.count <= 6, word.allSatisfy({ $0 == "#" }) {
      let closing = rest.reversed().prefix { $0 == "#" }.count
      let title = rest.dropLast(closing)
      (kind, content) = (.heading(level: word.count), title.last?.isWhitespace == true ? title.trimmed : rest)
    } else if ["-", "*", "+", "•"].contains(word) {
      (kind, content) = (.item(number: nil), rest)
    } else if word.last == "." || word.last == ")", word.dropLast().isDigits {
      (kind, content) = (.item(number: word.dropLast()), rest)
    } else {
      kind = .text
    }
  }

  private static func frontMatterLength(_ lines: [Substring]) -> Int {
    guard lines.first?.trimmed == "---", lines.count > 2, lines[1].first?.isLetter == true, lines[1].contains(":")
    else { return 0 }
    return lines.dropFirst().firstIndex { $0.trimmed == "---" }.map { $0 + 1 } ?? 0
  }

  private static func fenceMarker(_ line: Substring) -> Substring? {
    guard let first = line.first, first == "`" || first == "~" else { return nil }
    let marker = line.prefix { $0 == first }
    // With more backticks on the line, it is inline code.
    return marker.count >= 3 && !line[marker.endIndex...].contains("`") ? marker : nil
  }

  private static func isRule(_ line: Substring) -> Bool {
    guard let first = line.first, "-*_=".contains(first) else { return false }
    return line.allSatisfy { $0 == first || $0 == " " } && line.count(where: { $0 == first }) >= 3
  }

  /// The checkbox at the start of ``content``, and the text after it. Nil if there is none.
  ///
  /// - Throws: for a mark other than a space or an x, whose meaning differs between tools.
  func checkbox() throws(PlanError) -> (isChecked: Bool, rest: Substring)? {
    guard content.first == "[", let end = content.prefix(5).firstIndex(of: "]") else { return nil }
    let (mark, rest) = (content[..<end].dropFirst().trimmed, content[end...].dropFirst())
    guard mark.count <= 1, rest.first != "(" else { return nil }
    if mark.isEmpty || mark.lowercased() == "x" { return (!mark.isEmpty, rest.trimmed) }
    // Such as the tag in "[P] Add a parser", or a footnote.
    if mark.first?.isLetter == true || mark.isDigits { return nil }
    throw PlanError(place, "\(quoted("[\(mark)]")) is ambiguous; write [ ] for an open task or [x] for a finished one")
  }
}

extension Substring {
  var trimmed: Substring {
    let start = drop(while: \.isWhitespace)
    return start.dropLast(start.reversed().prefix(while: \.isWhitespace).count)
  }

  var isDigits: Bool { !isEmpty && utf8.allSatisfy { (0x30...0x39).contains($0) } }

  /// The text without the markers of bold text.
  var unbolded: Substring { contains("**") ? String(self).replacing("**", with: "")[...].trimmed : self }
}
