package import MoaiCRDT

/// The sections of a Markdown text. A section is a heading and everything below it.
package struct TextSections {
  package struct Section: Equatable {
    /// The titles of the enclosing sections, and then its own.
    package let titles: [String]
    /// 1 for `#`, 2 for `##`, and so on.
    let level: Int
    /// Its lines, from 0, without the blank lines at its end.
    package fileprivate(set) var lines: Range<Int>
    /// The first line after its heading, which has several lines if it is underlined.
    let bodyStart: Int

    /// The heading as a caller can name it.
    package var heading: String { String(repeating: "#", count: level) + " " + titles[titles.count - 1] }
  }

  /// A name selects no section, or several.
  package struct LookupFailure: Error {
    package let isAmbiguous: Bool
    /// The names that the caller could use instead.
    package let names: [String]
  }

  private static let separator = " > "
  private static let suggestionLimit = 40

  /// The byte order mark, or nothing. It belongs to no line.
  let mark: UTF8String
  let lines: [UTF8String]
  package private(set) var sections: [Section] = []

  let htmlHeadings: MarkdownBlocks.HTMLHeadings

  package init(_ text: UTF8String) { self.init(text, htmlHeadings: .afterClosingTag) }

  /// If no other heading has the name, the `#` lines directly below any tag count too, as in a prompt inside tags.
  package init(_ text: UTF8String, for name: String) {
    self.init(text)
    do { _ = try section(named: name) } catch {
      guard !error.isAmbiguous, case let lenient = TextSections(text, htmlHeadings: .anywhere) else { return }
      do { _ = try lenient.section(named: name) } catch { if !error.isAmbiguous { return } }
      self = lenient
    }
  }

  init(_ text: UTF8String, htmlHeadings: MarkdownBlocks.HTMLHeadings) {
    self.htmlHeadings = htmlHeadings
    mark = text.string.utf8.starts(with: TextMark.bytes) ? "\u{FEFF}" : ""
    let bytes = Array(text.string.utf8.dropFirst(mark.count))
    lines = UTF8String(bytes: bytes).lines
    var open: [Int] = []
    for block in MarkdownBlocks.find(in: bytes, htmlHeadings: htmlHeadings) {
      guard case .heading(let level) = block.kind else { continue }
      while let last = open.last, sections[last].level >= level { end(open.removeLast(), at: block.lines.lowerBound) }
      let titles = (open.last.map { sections[$0].titles } ?? []) + [title(at: block.lines)]
      open.append(sections.count)
      sections.append(Section(titles: titles, level: level, lines: block.lines, bodyStart: block.lines.upperBound))
    }
    for section in open { end(section, at: lines.count) }
  }

  private func title(at heading: Range<Int>) -> String {
    lines[heading.count > 1 ? heading.dropLast() : heading].map { TextSections.parse($0.string[...]).title }
      .joined(separator: " ")
  }

  private mutating func end(_ section: Int, at next: Int) {
    var end = next
    while lines[end - 1].isBlankLine { end -= 1 }
    sections[section].lines = sections[section].lines.lowerBound..<end
  }

  /// Finds a section by "Setup", "## Setup" or "Install > Setup". Case counts only if a title matches exactly.
  package func section(named name: String) throws(LookupFailure) -> Section {
    let whole = [TextSections.parse(name[...])]
    let chain = name.split(separator: TextSections.separator).map(TextSections.parse)
    for normalized: (String) -> String in [{ $0 }, { $0.lowercased() }] {
      for wanted in [whole, chain] {
        let found = sections.filter { section in
          guard let own = wanted.last, own.level == 0 || own.level == section.level,
            section.titles.last.map(normalized) == normalized(own.title)
          else { return false }
          var enclosing = section.titles.dropLast().makeIterator()
          return wanted.dropLast().allSatisfy { outer in
            while let title = enclosing.next() { if normalized(title) == normalized(outer.title) { return true } }
            return false
          }
        }
        if found.count == 1 { return found[0] }
        guard found.isEmpty else {
          let names = found.prefix(TextSections.suggestionLimit).map {
            $0.titles.joined(separator: TextSections.separator)
          }
          throw LookupFailure(isAmbiguous: true, names: names)
        }
      }
    }
    throw LookupFailure(isAmbiguous: false, names: headings)
  }

  /// The first headings.
  package var headings: [String] { sections.prefix(TextSections.suggestionLimit).map(\.heading) }

  package func text(of section: Section) -> UTF8String { UTF8String(joining: lines[section.lines]) }

  /// The innermost section whose heading is at or before a line.
  package func section(at line: Int) -> Section? {
    let after = sections.partitioningIndex { $0.lines.lowerBound > line }
    return after > 0 ? sections[after - 1] : nil
  }

  /// The level is 0 if the line has no `#` marks.
  private static func parse(_ line: Substring) -> (level: Int, title: String) {
    func trimmed(_ bytes: Substring.UTF8View) -> Substring.UTF8View {
      let rest = bytes.drop(while: \.isSpace)
      return rest.dropLast(rest.reversed().prefix(while: \.isSpace).count)
    }
    let text = trimmed(line.utf8)
    let level = text.prefix { $0 == UInt8(ascii: "#") }.count
    guard 1...6 ~= level, text.dropFirst(level).first?.isBlank != false else { return (0, String(Substring(text))) }
    let unclosed = text.dropLast(text.reversed().prefix { $0 == UInt8(ascii: "#") }.count)
    return (level, String(Substring(trimmed((unclosed.last?.isBlank == true ? unclosed : text).dropFirst(level)))))
  }
}

extension UTF8String {
  var isBlankLine: Bool { string.utf8.allSatisfy(\.isSpace) }
}
