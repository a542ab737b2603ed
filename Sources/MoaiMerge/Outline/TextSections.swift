package import MoaiCRDT

/// The sections of a Markdown text, as its outline has them. A section is a heading and everything below it.
package struct TextSections {
  package struct Section: Equatable {
    /// The titles of the enclosing sections, and then its own.
    package let titles: [String]
    /// 1 for `#`, 2 for `##`, and so on.
    let level: Int
    /// Its lines, from 0, without the blank lines at its end.
    package let lines: Range<Int>
    /// The first line after its heading, which has two lines if it is underlined.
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

  let lines: [UTF8String]
  package private(set) var sections: [Section] = []

  package init(_ text: UTF8String) {
    let lines = text.lines
    self.lines = lines
    let table = LineTable(expectingBytes: text.count)
    let outline = OutlineReader(table, format: .markdown).outline(of: table.lines(of: Array(text.string.utf8)))
    var titles: [Int: [String]] = [:]
    for (index, part) in outline.parts.enumerated() where part.kind == .heading {
      let marked = TextSections.parse(lines[part.line].string[...])
      let isUnderlined = marked.level == 0
      let level = isUnderlined ? (lines[part.line + 1].string.utf8.first == UInt8(ascii: "=") ? 1 : 2) : marked.level
      var end = part.end < outline.parts.count ? outline.parts[part.end].line : lines.count
      while lines[end - 1].isBlankLine { end -= 1 }
      let own = titles[part.parent, default: []] + [marked.title]
      titles[index] = own
      sections.append(
        Section(titles: own, level: level, lines: part.line..<end, bodyStart: part.line + (isUnderlined ? 2 : 1)))
    }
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
  func section(at line: Int) -> Section? {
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
    guard 1...6 ~= level, text.dropFirst(level).first?.isBlank == true else { return (0, String(Substring(text))) }
    let unclosed = text.dropLast(text.reversed().prefix { $0 == UInt8(ascii: "#") }.count)
    return (level, String(Substring(trimmed((unclosed.last?.isBlank == true ? unclosed : text).dropFirst(level)))))
  }
}

extension UTF8String {
  var isBlankLine: Bool { string.utf8.allSatisfy(\.isSpace) }
}
