/// Reads Markdown as an outline. It adds list items, tables and paragraphs to the blocks that ``MarkdownBlocks`` finds.
enum MarkdownReader {
  private static let dateTitles = ["date", "time", "timestamp", "when"]

  static func classify(_ token: inout LineToken, _ body: Bytes) {
    let run = body.skipping { [marker = token.marker] in $0 == marker }
    switch Unicode.Scalar(token.marker) {
    case "#": token.name = Digest(body.rest(from: run).trimmed)
    case "=" where run == body.count && run >= 3, "-" where run == body.count && run >= 3: token.kind = .rule
    case "|": classifyRow(&token, body)
    case "-", "*", "+": classifyItem(&token, body.rest(from: 1))
    case "0"..."9":
      let digits = body.skipping(while: \.isDecimalDigit)
      guard digits <= 9, body.has(".", at: digits) || body.has(")", at: digits) else { return }
      classifyItem(&token, body.rest(from: digits + 1))
      guard token.kind == .item else { return }
      token.number = body[..<digits].reduce(0) { 10 * $0 + Int($1 - UInt8(ascii: "0")) }
      token.text = Digest(body.rest(from: digits))
    default: break
    }
    token.isLabel =
      token.kind == .plain
      && (body.last == UInt8(ascii: ":") || token.marker == UInt8(ascii: "*") && body.last == token.marker)
  }

  /// In plain text, more characters can underline a heading.
  static func classifyPlainText(_ token: inout LineToken, _ body: Bytes) {
    classify(&token, body)
    if "~^".utf8.contains(token.marker), body.count >= 3, body.allSatisfy({ $0 == token.marker }) {
      token.kind = .rule
    }
  }

  private static func classifyItem(_ token: inout LineToken, _ afterMarker: Bytes) {
    guard afterMarker.first?.isBlank ?? true else { return }
    let text = afterMarker.trimmed
    let hasBox = text.has("[", at: 0) && text.has("]", at: 2) && text.has(" ", at: 3)
    token.kind = .item
    token.name = Digest(hasBox ? text.rest(from: 4) : text)
  }

  private static func classifyRow(_ token: inout LineToken, _ body: Bytes) {
    let bars = body.indices.filter { body.has("|", at: $0) && !body.has("\\", at: $0 - 1) }
    token.kind = body.allSatisfy("|-: \t".utf8.contains) && body.contains(UInt8(ascii: "-")) ? .delimiter : .row
    token.size = bars.count { $0 < body.count - 1 }
    let cell = body.part(1..<(bars.count > 1 ? bars[1] : body.count)).trimmed
    token.name = Digest(cell)
    token.isDated = startsWithDate(cell) || dateTitles.contains { cell.elementsEqual($0.utf8) { $0 | 0x20 == $1 } }
  }

  /// Whether a cell starts like `2027-01-31`.
  private static func startsWithDate(_ cell: Bytes) -> Bool {
    cell.starts(with: "0000-00-00".utf8) { $1.isDecimalDigit ? $0.isDecimalDigit : $0 == $1 }
  }

  /// The lines from a `---` on the first line to the next one. Empty unless a key follows the first.
  static func frontMatter(of tokens: LineTokens) -> Range<Int> {
    func isDashes(_ index: Int) -> Bool {
      tokens[index].kind == .rule && tokens[index].indent == 0 && tokens[index].marker == UInt8(ascii: "-")
    }
    guard tokens.count > 2, isDashes(0), let first = tokens.next(after: 0),
      tokens.withBody(of: first, { $0.contains(UInt8(ascii: ":")) }),
      let end = (first + 1..<tokens.count).first(where: isDashes)
    else { return 0..<0 }
    return 0..<end + 1
  }

  static func read(_ tokens: LineTokens, from start: Int, isPlainText: Bool, into builder: inout OutlineBuilder) {
    var done = start
    // The lines of an HTML block are read as any others, because they can hold lists and indented elements.
    for block in MarkdownBlocks.find(in: tokens, from: start, isPlainText: isPlainText) where block.kind != .html {
      let first = block.lines.lowerBound
      read(done..<first, of: tokens, into: &builder)
      done = block.lines.upperBound
      if case .heading(let level) = block.kind {
        builder.add(.heading, tokens[first], line: first, rank: level, isSection: true)
        for line in block.lines.dropFirst() { builder.add(.line, tokens[line], line: line, rank: .max) }
      } else if tokens[first].kind == .item {
        builder.add(.item, tokens[first], line: first, rank: rank(of: tokens[first]))
        builder.addBlock(.verbatim, block.lines.dropFirst(), of: tokens, rank: .max - 1)
      } else {
        builder.addBlock(.verbatim, block.lines, of: tokens, rank: rank(of: tokens[first]))
      }
    }
    read(done..<tokens.count, of: tokens, into: &builder)
  }

  /// A list goes below its label even without indentation, so everything else ranks lower than an item.
  private static func rank(of token: LineToken) -> Int {
    OutlineBuilder.rank(atIndent: token.indent) + (token.kind == .item ? 1 : 0)
  }

  /// Reads lines that have no heading and no fenced block.
  private static func read(_ lines: Range<Int>, of tokens: LineTokens, into builder: inout OutlineBuilder) {
    var index = lines.lowerBound
    while index < lines.upperBound {
      let token = tokens[index]
      var end = index + 1
      switch token.kind {
      case .blank: break
      case .item: builder.add(.item, token, line: index, rank: rank(of: token))
      case .row where end < lines.upperBound && tokens[end].kind == .delimiter:
        end = addTable(at: index, before: lines.upperBound, of: tokens, to: &builder)
      case _ where isParent(index, of: tokens):
        builder.add(.line, token.asText(isVerbatim: false), line: index, rank: rank(of: token))
      default:
        while end < lines.upperBound, tokens[end].kind == .plain, tokens[end].indent == token.indent,
          !isParent(end, of: tokens)
        {
          end += 1
        }
        builder.addBlock(.paragraph, index..<end, of: tokens, rank: rank(of: token))
      }
      index = end
    }
  }

  /// Whether the next line belongs to this one: it is indented further, or it is a list that this line labels.
  private static func isParent(_ index: Int, of tokens: LineTokens) -> Bool {
    guard let next = tokens.next(after: index).map({ tokens[$0] }) else { return false }
    return next.indent > tokens[index].indent || tokens[index].isLabel && next.kind == .item
  }

  /// Adds a table's header, with its other lines below it. Returns the index after the table.
  private static func addTable(at start: Int, before end: Int, of tokens: LineTokens, to builder: inout OutlineBuilder)
    -> Int
  {
    let header = tokens[start]
    builder.add(
      .line, header.asText(isVerbatim: false), line: start, rank: OutlineBuilder.rank(atIndent: header.indent))
    var index = start + 1
    while index < end, index == start + 1 || tokens[index].kind == .row {
      var token = index == start + 1 ? tokens[index].asText(isVerbatim: false) : tokens[index]
      token.isDated = token.isDated || header.isDated
      builder.add(index == start + 1 ? .line : .row, token, line: index, rank: .max)
      if token.size != header.size { builder.noteFault() }
      index += 1
    }
    return index
  }
}
