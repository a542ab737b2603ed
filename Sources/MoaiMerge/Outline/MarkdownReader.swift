/// Reads the block structure of Markdown: headings, list items, tables, fenced blocks and paragraphs.
enum MarkdownReader {
  private static let dateTitles = ["date", "time", "timestamp", "when"]

  static func classify(_ token: inout LineToken, _ body: Bytes) {
    let run = body.skipping { [marker = token.marker] in $0 == marker }
    switch Unicode.Scalar(token.marker) {
    case "#" where token.indent == 0 && run <= 6 && run < body.count && body[run].isBlank:
      token.kind = .heading
      token.size = run
      token.name = Digest(body.rest(from: run).trimmed)
    case "`" where run >= 3 && !body[run...].contains(token.marker), "~" where run >= 3:
      token.kind = .fence
      token.size = run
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

  /// In plain text, `[name]` starts a section as in an INI file, and more characters can underline a heading.
  static func classifyPlainText(_ token: inout LineToken, _ body: Bytes) {
    classify(&token, body)
    if token.indent == 0, body.has("[", at: 0), body.firstIndex(of: UInt8(ascii: "]")) == body.count - 1 {
      token.kind = .heading
      token.size = 1
    } else if "~^".utf8.contains(token.marker), body.count >= 3, body.allSatisfy({ $0 == token.marker }) {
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

  static func read(_ tokens: LineTokens, from start: Int, into builder: inout OutlineBuilder) {
    var index = start
    while index < tokens.count {
      let token = tokens[index]
      // A list goes below its label even without indentation, so everything else ranks lower than an item.
      let rank = OutlineBuilder.rank(atIndent: token.indent) + (token.kind == .item ? 1 : 0)
      let following = index + 1 < tokens.count ? tokens[index + 1] : nil
      var end = index + 1
      switch token.kind {
      case .blank: break
      case .heading: builder.add(.heading, token, line: index, rank: token.size, isSection: true)
      case .item: builder.add(.item, token, line: index, rank: rank)
      case .fence:
        end = endOfFence(at: index, of: tokens)
        builder.addBlock(.verbatim, index..<end, of: tokens, rank: rank)
      case .row where following?.kind == .delimiter: end = addTable(at: index, of: tokens, to: &builder)
      case .plain where token.indent == 0 && following?.kind == .rule && following?.indent == 0:
        let level = Array("=-~^".utf8).firstIndex { $0 == following?.marker }.map { $0 + 1 } ?? 2
        builder.add(.heading, token, line: index, rank: level, isSection: true)
        builder.add(.line, following, line: index + 1, rank: .max)
        end = index + 2
      case _ where isParent(index, of: tokens):
        builder.add(.line, token.asText(isVerbatim: false), line: index, rank: rank)
      default:
        while end < tokens.count, tokens[end].kind == .plain, tokens[end].indent == token.indent,
          !isParent(end, of: tokens)
        {
          end += 1
        }
        builder.addBlock(.paragraph, index..<end, of: tokens, rank: rank)
      }
      index = end
    }
  }

  /// Whether the next line belongs to this one: it is indented further, or it is a list that this line labels.
  private static func isParent(_ index: Int, of tokens: LineTokens) -> Bool {
    guard let next = tokens.next(after: index).map({ tokens[$0] }) else { return false }
    return next.indent > tokens[index].indent || tokens[index].isLabel && next.kind == .item
  }

  private static func endOfFence(at start: Int, of tokens: LineTokens) -> Int {
    let opening = tokens[start]
    let closing = (start + 1..<tokens.count).first { index in
      let token = tokens[index]
      return token.kind == .fence && token.marker == opening.marker && token.size >= opening.size
        && tokens.withBody(of: index) { $0.count == token.size }
    }
    return closing.map { $0 + 1 } ?? tokens.count
  }

  /// Adds a table's header, with its other lines below it. Returns the index after the table.
  private static func addTable(at start: Int, of tokens: LineTokens, to builder: inout OutlineBuilder) -> Int {
    let header = tokens[start]
    builder.add(
      .line, header.asText(isVerbatim: false), line: start, rank: OutlineBuilder.rank(atIndent: header.indent))
    var index = start + 1
    while index < tokens.count, index == start + 1 || tokens[index].kind == .row {
      var token = index == start + 1 ? tokens[index].asText(isVerbatim: false) : tokens[index]
      token.isDated = token.isDated || header.isDated
      builder.add(index == start + 1 ? .line : .row, token, line: index, rank: .max)
      if token.size != header.size { builder.noteFault() }
      index += 1
    }
    return index
  }
}
