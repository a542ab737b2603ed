package import MoaiCRDT

// Edits of whole sections. They keep the text's line ends, and add the blank lines that Markdown needs. Each
// returns nil if it would change another section's heading, as an unclosed fence does.
extension TextSections {
  /// Adds text to a section's own text, before its subsections. A text that starts with a heading goes after them.
  package func appending(_ addition: UTF8String, to section: Section) -> UTF8String? {
    let added = block(addition)
    guard !added.isEmpty else { return UTF8String(joining: [mark] + lines) }
    var end = section.lines.upperBound
    if TextSections.firstLevel(of: added) == nil,
      let inner = sections.first(where: { section.lines.dropFirst().contains($0.lines.lowerBound) })
    {
      end = inner.lines.lowerBound
      while lines[end - 1].isBlankLine { end -= 1 }
    }
    let kind = TextSections.kind(of: added[0])
    // An indented line can be the rest of a list item.
    let last = lines[section.bodyStart..<end].last { $0.string.utf8.first?.isBlank == false || $0.isListItem }
    let continues = (kind == .item || kind == .row) && last.map(TextSections.kind) == kind
    let startsBlank = addition.string.utf8.first?.isEndOfLine == true
    return replacing(end..<end, with: (continues && !startsBlank ? [] : [lineBreak]) + added)
  }

  /// Replaces a section. It keeps its heading unless the new text starts with one of the same or a higher level.
  package func replacing(_ section: Section, with text: UTF8String) -> UTF8String? {
    var new = block(text)
    if TextSections.firstLevel(of: new) ?? .max > section.level {
      let isTight = section.lines.contains(section.bodyStart) && !lines[section.bodyStart].isBlankLine
      new = lines[section.lines.lowerBound..<section.bodyStart] + (isTight || new.isEmpty ? [] : [lineBreak]) + new
    }
    return replacing(section.lines, with: new)
  }

  package func removing(_ section: Section) -> UTF8String? {
    replacing(gap(of: section), with: [])
  }

  /// The text with one section's lines changed, and nothing else.
  package func substituting(_ text: UTF8String, for section: Section) -> UTF8String? {
    let endsLine = section.lines.upperBound == lines.count ? text.count == 0 || text.endsLine : nil
    return replacing(section.lines, with: text.lines, endsLine: endsLine)
  }

  /// Also nil if the target is inside the section, or if the section would take in deeper headings at its new place.
  package func moving(_ section: Section, to target: Section, after: Bool) -> UTF8String? {
    guard !section.lines.contains(target.lines.lowerBound) else { return nil }
    let next = after ? sections.first { $0.lines.lowerBound >= target.lines.upperBound } : target
    guard next != section, !after || target.lines.upperBound != section.lines.upperBound else {
      return UTF8String(joining: [mark] + lines)
    }
    guard next?.level ?? 0 <= section.level else { return nil }
    let removed = gap(of: section)
    let isTight = removed.count == section.lines.count
    let spacing: [UTF8String] = isTight ? [] : [lineBreak]
    guard let rest = removing(section).map({ TextSections($0, htmlHeadings: htmlHeadings) }) else { return nil }
    var place = after ? target.lines.upperBound : target.lines.lowerBound
    if place > removed.lowerBound { place -= lines.count - rest.lines.count }
    let moved = after ? spacing + Array(lines[section.lines]) : Array(lines[section.lines]) + spacing
    return rest.replacing(place..<place, with: moved, sectionCount: sections.count)
  }

  /// Replaces some lines. It adds blank lines around the new ones if a heading would otherwise join its neighbour.
  ///
  /// - Parameters:
  ///   - endsLine: whether the result ends with a line break. By default, it does if this text does.
  ///   - sectionCount: the number of sections that the result must have.
  private func replacing(_ range: Range<Int>, with new: [UTF8String], endsLine: Bool? = nil, sectionCount: Int? = nil)
    -> UTF8String?
  {
    let before = headingLines(in: 0..<range.lowerBound)
    let after = headingLines(in: range.upperBound..<lines.count)
    let blank = [lineBreak]
    for new in [new, new + blank, blank + new, blank + new + blank] {
      var result = lines
      result.replaceSubrange(range, with: new)
      let text = joined(result, endsLine: endsLine ?? lines.last?.endsLine ?? true)
      let edited = TextSections(text, htmlHeadings: htmlHeadings)
      if edited.headingLines(in: 0..<range.lowerBound) == before,
        edited.headingLines(in: range.lowerBound + new.count..<result.count) == after,
        sectionCount ?? edited.sections.count == edited.sections.count
      {
        return text
      }
    }
    return nil
  }

  /// The lines of the headings that start in a range, counted from its start.
  private func headingLines(in range: Range<Int>) -> [Range<Int>] {
    sections.filter { range.contains($0.lines.lowerBound) }
      .map { ($0.lines.lowerBound..<$0.bodyStart).shifted(by: -range.lowerBound) }
  }

  /// A section's lines with the blank lines after it, or with those before it if it ends the text.
  private func gap(of section: Section) -> Range<Int> {
    if let next = lines[section.lines.upperBound...].firstIndex(where: { !$0.isBlankLine }) {
      return section.lines.lowerBound..<next
    }
    let previous = lines[..<section.lines.lowerBound].lastIndex { !$0.isBlankLine }
    return (previous.map { $0 + 1 } ?? 0)..<section.lines.upperBound
  }

  private var lineBreak: UTF8String { lines.first?.string.utf8.dropLast().last == UInt8(ascii: "\r") ? "\r\n" : "\n" }

  /// The lines of a caller's text, with this text's line ends and without blank lines around them.
  private func block(_ text: UTF8String) -> [UTF8String] {
    var block = text.lines.drop(while: \.isBlankLine)
    while block.last?.isBlankLine == true { block.removeLast() }
    return block.map { UTF8String(joining: [$0.withoutLineBreak, lineBreak]) }
  }

  /// Ends each line with a line break. The last line gets one only with `endsLine`.
  private func joined(_ parts: [UTF8String], endsLine: Bool) -> UTF8String {
    var result = parts.map { $0.endsLine ? $0 : UTF8String(joining: [$0, lineBreak]) }
    if !endsLine, let last = result.popLast() { result.append(last.withoutLineBreak) }
    return UTF8String(joining: [mark] + result)
  }

  /// The level of the heading that some lines start with.
  private static func firstLevel(of lines: [UTF8String]) -> Int? {
    TextSections(UTF8String(joining: lines.prefix { !$0.isBlankLine })).sections.first { $0.lines.lowerBound == 0 }?
      .level
  }

  fileprivate static func kind(of line: UTF8String) -> LineToken.Kind {
    line.withBytes { bytes in
      let body = bytes.trimmed
      var token = LineToken(body, indent: 0)
      if !body.isEmpty { MarkdownReader.classify(&token, body) }
      return token.kind
    }
  }
}

extension UTF8String {
  fileprivate var isListItem: Bool { TextSections.kind(of: self) == .item }

  var withoutLineBreak: UTF8String {
    UTF8String(bytes: string.utf8.dropLast(string.utf8.reversed().prefix(while: \.isEndOfLine).count))
  }
}
