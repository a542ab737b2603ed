/// Finds the headings, fenced blocks and HTML blocks of a text, by the rules of CommonMark 0.31.2.
///
/// It follows block quotes and list items, because a block ends with its container. As in GitHub's Markdown, a table is
/// not a paragraph, so a rule below it makes no heading.
struct MarkdownBlocks {
  struct Block: Equatable {
    enum Kind: Equatable {
      /// A heading inside a block quote or a list item starts no section, and is not listed.
      case heading(level: Int)
      case fence
      case html
    }

    let kind: Kind
    fileprivate(set) var lines: Range<Int>
  }

  /// Where an unindented `#` line ends an HTML block. In CommonMark, only a blank line does.
  enum HTMLHeadings {
    case nowhere
    /// Directly below a line that ends with a closing tag.
    case afterClosingTag
    case anywhere
  }

  private enum Container {
    case quote
    case item(indent: Int)
  }

  /// A block that the next line can continue.
  private enum Leaf {
    case paragraph(start: Int)
    case table
    case fence(marker: UInt8, length: Int)
    case html(HTMLBlock)
  }

  /// Deeper markers are text. This bounds the cost of a line.
  private static let depthLimit = 32

  private let tokens: LineTokens
  /// Plain text has no HTML, and an indented `#` is a comment. It has the headings of INI and reStructuredText too.
  private let isPlainText: Bool
  private let htmlHeadings: HTMLHeadings
  private var blocks: [Block] = []
  private var containers: [Container] = []
  private var leaf: Leaf?
  /// Whether the previous line opened a list item without text. A blank line ends such an item.
  private var isItemEmpty = false
  /// The open paragraph's text, if it can start with link definitions.
  private var definitions: [UInt8] = []

  /// The blocks of a Markdown text, after its front matter.
  static func find(in text: [UInt8], htmlHeadings: HTMLHeadings = .nowhere) -> [Block] {
    let table = LineTable(expectingBytes: text.count)
    let tokens = OutlineReader(table, format: .markdown).tokens(of: table.lines(of: text))
    return find(
      in: tokens, from: MarkdownReader.frontMatter(of: tokens).upperBound, isPlainText: false,
      htmlHeadings: htmlHeadings)
  }

  static func find(in tokens: LineTokens, from start: Int, isPlainText: Bool, htmlHeadings: HTMLHeadings = .nowhere)
    -> [Block]
  {
    var scanner = MarkdownBlocks(tokens, isPlainText: isPlainText, htmlHeadings: htmlHeadings)
    for index in start..<tokens.count { tokens.withLine(at: index) { scanner.read($0, at: index) } }
    return scanner.blocks
  }

  private init(_ tokens: LineTokens, isPlainText: Bool, htmlHeadings: HTMLHeadings) {
    self.tokens = tokens
    self.htmlHeadings = htmlHeadings
    self.isPlainText = isPlainText
  }

  private var paragraphStart: Int? { if case .paragraph(let start) = leaf { start } else { nil } }

  private mutating func read(_ bytes: Bytes, at index: Int) {
    var line = MarkdownCursor(bytes)
    var depth = 0
    while depth < containers.count, continuesContainer(at: depth, &line) { depth += 1 }
    isItemEmpty = false
    if depth == containers.count, continuesLeaf(line, at: index) { return }
    while depth < MarkdownBlocks.depthLimit, let container = takeContainer(from: &line, at: depth) {
      close(to: depth)
      containers.append(container)
      depth += 1
      if case .item = container { isItemEmpty = line.rest.isEmpty }
    }
    if line.rest.isEmpty { return close(to: depth) }
    if line.isIndented || line.rest[0].isWordByte || !startsBlock(line, at: index, depth: depth) {
      addText(line, at: index, depth: depth)
    }
  }

  private func continuesContainer(at depth: Int, _ line: inout MarkdownCursor) -> Bool {
    guard case .item(let indent) = containers[depth] else { return line.takeQuoteMarker() }
    if line.rest.isEmpty { return !isItemEmpty || depth < containers.count - 1 }
    guard line.indent >= indent else { return false }
    line.indent -= indent
    return true
  }

  private func takeContainer(from line: inout MarkdownCursor, at depth: Int) -> Container? {
    guard !line.isIndented, !line.isThematicBreak else { return nil }
    if line.takeQuoteMarker() { return .quote }
    return line.takeItemMarker(interruptsParagraph: depth == containers.count && paragraphStart != nil)
      .map(Container.item)
  }

  /// Takes a line that is inside a fenced block or an HTML block, or that underlines a paragraph.
  private mutating func continuesLeaf(_ line: MarkdownCursor, at index: Int) -> Bool {
    switch leaf {
    case .fence(let marker, let length):
      if !line.isIndented, line.rest.first == marker, line.run == line.rest.count, line.run >= length { leaf = nil }
    case .html(.endsBeforeBlankLine) where line.rest.isEmpty || isHeadingInHTML(line, at: index), .table, nil:
      return false
    case .html(let block): if block.ends(with: line.rest) { leaf = nil }
    case .paragraph(let start): return underlines(start..<index, with: line)
    }
    blocks[blocks.count - 1].lines = blocks[blocks.count - 1].lines.lowerBound..<index + 1
    return true
  }

  private func isHeadingInHTML(_ line: MarkdownCursor, at index: Int) -> Bool {
    guard htmlHeadings != .nowhere, containers.isEmpty, line.indent == 0, line.headingLevel != nil else { return false }
    return htmlHeadings == .anywhere
      || tokens.withLine(at: index - 1) { bytes in
        let previous = bytes.trimmed
        guard previous.last == UInt8(ascii: ">"), let tag = previous.lastIndex(of: UInt8(ascii: "<")) else {
          return false
        }
        return previous.has("/", at: tag + 1)
      }
  }

  private mutating func underlines(_ paragraph: Range<Int>, with line: MarkdownCursor) -> Bool {
    guard !line.isIndented, !line.rest.isEmpty, line.run == line.rest.count,
      let position = Array((isPlainText ? "=-~^" : "=-").utf8).firstIndex(of: line.rest[0]),
      !isPlainText || paragraph.count == 1 && line.run >= 3 && line.indent == 0
    else { return false }
    let title = paragraph.dropFirst(definitions.withUnsafeBufferPointer(LinkDefinitions.lineCount))
    definitions = []
    guard !title.isEmpty else {
      leaf = .paragraph(start: paragraph.upperBound)
      return false
    }
    leaf = nil
    addHeading(level: position + 1, title.lowerBound..<title.upperBound + 1)
    return true
  }

  private mutating func startsBlock(_ line: MarkdownCursor, at index: Int, depth: Int) -> Bool {
    if let level = headingLevel(of: line) {
      close(to: depth)
      addHeading(level: level, index..<index + 1)
    } else if line.isThematicBreak || isPlainText && tokens[index].kind == .rule {
      close(to: depth)
    } else if line.opensFence {
      close(to: depth)
      leaf = .fence(marker: line.rest[0], length: line.run)
      blocks.append(Block(kind: .fence, lines: index..<index + 1))
    } else if !isPlainText, let block = HTMLBlock(startingWith: line.rest, interruptsParagraph: paragraphStart != nil) {
      close(to: depth)
      if !block.ends(with: line.rest) { leaf = .html(block) }
      blocks.append(Block(kind: .html, lines: index..<index + 1))
    } else {
      return false
    }
    return true
  }

  private func headingLevel(of line: MarkdownCursor) -> Int? {
    guard isPlainText else { return line.headingLevel }
    guard line.indent == 0, line.run < line.rest.count else { return nil }
    let isINISection = line.rest.has("[", at: 0) && line.rest.firstIndex(of: UInt8(ascii: "]")) == line.rest.count - 1
    return isINISection ? 1 : line.headingLevel
  }

  private mutating func addText(_ line: MarkdownCursor, at index: Int, depth: Int) {
    let canBeRow = depth == containers.count && !line.isIndented
    switch leaf {
    case .table where canBeRow: break
    case .paragraph where canBeRow && line.rest.has("|", at: 0) && endsTableHeader(index): leaf = .table
    // A paragraph continues even without the markers of its containers.
    case .paragraph: if !definitions.isEmpty { definitions += line.rest + [UInt8(ascii: "\n")] }
    default:
      close(to: depth)
      guard !line.isIndented else { return }
      leaf = .paragraph(start: index)
      if !definitions.isEmpty { definitions = [] }
      guard line.rest.has("[", at: 0) else { return }
      // Checkboxes and links are far more common than definitions, and need no copy.
      let end = line.rest.skipping { $0 != UInt8(ascii: "]") && $0 != UInt8(ascii: "\\") }
      if !line.rest.has("]", at: end) || line.rest.has(":", at: end + 1) {
        definitions = line.rest + [UInt8(ascii: "\n")]
      }
    }
  }

  private func endsTableHeader(_ index: Int) -> Bool {
    tokens[index].kind == .delimiter && tokens[index - 1].kind == .row && tokens[index - 1].size == tokens[index].size
  }

  private mutating func addHeading(level: Int, _ lines: Range<Int>) {
    if containers.isEmpty { blocks.append(Block(kind: .heading(level: level), lines: lines)) }
  }

  private mutating func close(to depth: Int) {
    while depth < containers.count { containers.removeLast() }
    leaf = nil
  }
}
