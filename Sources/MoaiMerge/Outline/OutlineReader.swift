/// The kind of a line in isolation. Its neighbours can still give it another meaning, as inside a fenced block.
struct LineToken {
  enum Kind {
    case blank, plain, comment, item, row, entry
    /// A line of `=` or `-` in Markdown, or the `---` between YAML documents.
    case rule
    /// The line below a table's header.
    case delimiter
    /// The header of a TOML table, or of a table in an array.
    case table, arrayTable
    /// A line of code that starts by closing a block.
    case closer
  }

  var kind = Kind.plain
  let indent: Int
  /// The line without the white space around it.
  let whole: Digest
  var text: Digest
  var name: Digest?
  let hasWord: Bool
  var number: Int?
  /// A row's number of cells, or the column of a YAML key.
  var size = 0
  /// The first byte that is not white space.
  let marker: UInt8
  /// In YAML and TOML, whether the line starts a value that later lines can continue.
  var opensValue = false
  /// In YAML, the offset of the value in the trimmed line.
  var valueOffset = 0
  /// In YAML, whether the value starts with an anchor, an alias, a tag, a bracket or a quotation mark.
  var hasSyntax = false
  /// In YAML and TOML, whether a mapping in braces has one key twice.
  var repeatsInlineKey = false
  /// In Markdown, whether the line ends with a colon or is emphasized as a whole, so that it can label a list.
  var isLabel = false
  /// In a Markdown table, whether the first cell is a date, or the title of a column of dates or times.
  var isDated = false

  init(_ body: Bytes, indent: Int) {
    self.indent = indent
    whole = Digest(body)
    text = whole
    hasWord = body.hasWord
    marker = body.first ?? 0
    if body.isEmpty { kind = .blank }
  }

  /// The token without any meaning of its own.
  func asText(isVerbatim: Bool) -> LineToken {
    var token = self
    token.text = isVerbatim ? whole.followed(by: whole) : whole
    token.name = nil
    token.number = nil
    return token
  }
}

/// The tokens of a text's lines.
struct LineTokens {
  let lines: [Int]
  fileprivate let tokens: [LineToken]
  fileprivate let table: LineTable

  var count: Int { lines.count }

  subscript(index: Int) -> LineToken { tokens[lines[index]] }

  func withLine<Result>(at index: Int, _ body: (Bytes) -> Result) -> Result { table.withBytes(of: lines[index], body) }

  /// Calls `body` with a line, without the white space around it.
  func withBody<Result>(of index: Int, _ body: (Bytes) -> Result) -> Result {
    table.withBytes(of: lines[index]) { body($0.trimmed) }
  }

  /// The index of the next line that is not blank.
  func next(after index: Int) -> Int? { (index + 1..<count).first { self[$0].kind != .blank } }
}

/// Reads texts as outlines. It classifies each distinct line once, however many versions have it.
final class OutlineReader {
  let table: LineTable
  let format: DocumentFormat
  @exclusivity(unchecked) private var tokens: [LineToken] = []

  init(_ table: LineTable, format: DocumentFormat) {
    self.table = table
    self.format = format
  }

  func outline(of lines: [Int]) -> Outline {
    var builder = OutlineBuilder(lineCount: lines.count)
    let tokens = tokens(of: lines)
    switch format {
    case .text, .markdown:
      let matter = MarkdownReader.frontMatter(of: tokens)
      if !matter.isEmpty { readFrontMatter(lines[matter], into: &builder) }
      MarkdownReader.read(tokens, from: matter.upperBound, isPlainText: format == .text, into: &builder)
    case .yaml: YAMLReader.read(tokens, lines.indices, into: &builder)
    case .toml: TOMLReader.read(tokens, into: &builder)
    case .json, .code: CodeReader.read(tokens, into: &builder)
    }
    return builder.finish(lines: lines)
  }

  func isBlank(_ line: Int) -> Bool { tokens[line].kind == .blank }

  /// A line's bytes with another step number.
  func renumbering(_ line: Int, as number: Int) -> [UInt8] {
    let bytes = table[line]
    let margin = bytes.prefix(while: \.isBlank)
    let rest = bytes[margin.endIndex...].drop(while: \.isDecimalDigit)
    return tokens[line].number == number ? Array(bytes) : Array(margin + String(number).utf8 + rest)
  }

  func tokens(of lines: [Int]) -> LineTokens {
    tokens.reserveCapacity(table.count)
    for line in tokens.count..<table.count { tokens.append(table.withBytes(of: line) { token(of: $0, as: format) }) }
    return LineTokens(lines: lines, tokens: tokens, table: table)
  }

  /// Reads the YAML between the two rules at the start of a Markdown text.
  private func readFrontMatter(_ lines: ArraySlice<Int>, into builder: inout OutlineBuilder) {
    let own = LineTable(expectingBytes: 0)
    let numbers = own.lines(of: table.bytes(of: lines))
    let tokens = OutlineReader(own, format: .yaml).tokens(of: numbers)
    builder.add(.line, tokens[0], line: 0, rank: OutlineBuilder.rank(atIndent: 0) - 1)
    YAMLReader.read(tokens, 1..<lines.count - 1, into: &builder)
    builder.add(.line, tokens[lines.count - 1], line: lines.count - 1, rank: OutlineBuilder.rank(atIndent: 0))
    builder.closeAll()
  }

  private func token(of line: Bytes, as format: DocumentFormat) -> LineToken {
    var indent = 0
    for byte in line {
      guard byte.isBlank else { break }
      indent += byte == UInt8(ascii: "\t") ? 4 : 1
    }
    let body = line.trimmed
    var token = LineToken(body, indent: indent)
    guard !body.isEmpty else { return token }
    switch format {
    case .text: MarkdownReader.classifyPlainText(&token, body)
    case .markdown: MarkdownReader.classify(&token, body)
    case .yaml: YAMLReader.classify(&token, body)
    case .toml: TOMLReader.classify(&token, body)
    case .json, .code: CodeReader.classify(&token, body)
    }
    return token
  }
}
