/// Reads the block structure of YAML: documents, keys and list items. Scalars and flow collections are verbatim.
enum YAMLReader {
  static func classify(_ token: inout LineToken, _ body: Bytes) {
    if body.has("#", at: 0) {
      token.kind = .comment
    } else if token.indent == 0, body.starts(with: "---".utf8), body.count == 3 || body[3].isBlank {
      token.kind = .rule
    } else {
      let isItem = body.has("-", at: 0) && (body.count == 1 || body[1].isBlank)
      let start = isItem ? body.skipping(from: 1, while: \.isBlank) : 0
      let rest = body.rest(from: start)
      let colon = endOfKey(in: rest)
      token.kind = isItem ? .item : colon == nil ? .plain : .entry
      token.size = token.indent + (colon == nil ? 0 : start)
      let value = rest.rest(from: colon.map { $0 + 1 } ?? 0).trimmed
      token.opensValue = hasValue(value)
      token.valueOffset = body.count - value.count
      token.hasSyntax = value.first.map("&*![{\"'".utf8.contains) ?? false
      token.repeatsInlineKey =
        (value.has("{", at: 0) || value.has("[", at: 0)) && value.repeatsInlineKey(endingWith: ":")
      guard let colon else { return }
      let key = rest.part(0..<colon).trimmed
      token.name = Digest(key.hasQuote(at: 0) ? key.part(1..<key.count - 1) : key)
      token.text = Digest(rest)
    }
  }

  /// The offset of the colon after a key.
  private static func endOfKey(in text: Bytes) -> Int? {
    guard !text.has("[", at: 0), !text.has("{", at: 0), let start = text.hasQuote(at: 0) ? text.endOfQuote(at: 0) : 0
    else { return nil }
    for offset in start..<text.count {
      if text.has("#", at: offset), offset == 0 || text[offset - 1].isBlank { return nil }
      if text.has(":", at: offset), offset + 1 == text.count || text[offset + 1].isBlank { return offset }
      if start > 0, !text[offset].isBlank { return nil }
    }
    return nil
  }

  /// Whether the text has more than anchors, tags and a comment.
  private static func hasValue(_ text: Bytes) -> Bool {
    var offset = text.skipping(while: \.isBlank)
    while text.has("&", at: offset) || text.has("!", at: offset) {
      offset = text.skipping(from: text.skipping(from: offset) { !$0.isBlank }, while: \.isBlank)
    }
    return offset < text.count && !text.has("#", at: offset)
  }

  static func read(_ tokens: LineTokens, _ range: Range<Int>, into builder: inout OutlineBuilder) {
    // A list may be indented as far as its key.
    func rank(of index: Int) -> (rank: Int, isSection: Bool) {
      let token = tokens[index]
      if token.kind == .rule { return (1, true) }
      return (OutlineBuilder.rank(atIndent: token.indent) + (token.kind == .item ? 1 : 0), false)
    }
    // By parent, the rank that all its keys or items must have.
    var ranks: [Int?] = []
    var anchors: Set<Digest> = []
    var scalars: [Int] = []
    func add(_ kind: Outline.Part.Kind, _ token: LineToken?, line: Int, rank: Int) {
      let part = builder.add(kind, token, line: line, rank: rank)
      while ranks.count < part { ranks.append(nil) }
      if exchange(&ranks[builder.parts[part].parent], with: rank) ?? rank != rank { builder.noteFault() }
      let parent = builder.parts[builder.parts[part].parent]
      if parent.kind == .entry, tokens[parent.line].opensValue { builder.noteFault() }
    }
    var index = range.lowerBound
    while index < range.upperBound {
      let token = tokens[index]
      var end = index + 1
      switch token.kind {
      case .blank: break
      case .comment: end = builder.addComments(from: index, of: tokens, before: range.upperBound, rank: rank)
      case .item where token.name != nil:
        add(.record, nil, line: index, rank: rank(of: index).rank)
        add(.entry, token, line: index, rank: OutlineBuilder.rank(atIndent: token.size))
      case .item, .entry: add(token.kind == .item ? .item : .entry, token, line: index, rank: rank(of: index).rank)
      case .rule:
        builder.add(.line, token, line: index, rank: rank(of: index).rank, isSection: true)
        anchors = []
      default: scalars.append(builder.add(.line, token, line: index, rank: rank(of: index).rank))
      }
      if token.repeatsInlineKey { builder.noteFault() }
      if token.opensValue || token.hasSyntax {
        end = addValue(at: index, before: range.upperBound, of: tokens, anchors: &anchors, to: &builder)
      }
      index = end
    }
    // A value on its own line cannot have keys or items beside it. The directives of a template look like this.
    for part in scalars where ranks.dropFirst(builder.parts[part].parent).first.flatMap(\.self) != nil {
      builder.noteFault(at: part)
    }
  }

  /// Checks the value that starts on a line, adds its further lines, and returns the index after them.
  private static func addValue(
    at start: Int, before limit: Int, of tokens: LineTokens, anchors: inout Set<Digest>,
    to builder: inout OutlineBuilder
  ) -> Int {
    let token = tokens[start]
    guard token.hasSyntax || tokens.next(after: start).map({ tokens[$0].indent > token.size }) == true else {
      return start + 1
    }
    var value = tokens.withBody(of: start) { YAMLValue($0.rest(from: token.valueOffset)) }
    var end = start + 1
    while token.opensValue, let next = tokens.next(after: end - 1), next < limit,
      tokens[next].indent > token.size || value.isOpen && tokens[next].kind != .rule
    {
      tokens.withBody(of: next) { value.add($0, tokens[next]) }
      end = next + 1
    }
    // YAML allows a second anchor of one name, but common parsers refuse it.
    let resolves = value.references.allSatisfy {
      $0.isAlias ? anchors.contains($0.name) : anchors.insert($0.name).inserted
    }
    if !value.isWellFormed || !resolves { builder.noteFault() }
    builder.addBlock(.verbatim, start + 1..<end, of: tokens, rank: .max - 1, isCollection: value.isCollection)
    if value.isCollection { builder.noteMissingCommas(in: start + 1..<end, of: tokens) }
    return end
  }
}

extension OutlineBuilder {
  /// Records each element of a bracketed value that lacks its comma. The value's lines must be the latest parts.
  mutating func noteMissingCommas(in range: Range<Int>, of tokens: LineTokens) {
    var isClosed = true
    var part = parts.count - 1
    while !parts[part].isBlock, range.contains(parts[part].line) {
      let token = tokens[parts[part].line]
      if token.kind != .comment {
        let needsComma = tokens.withBody(of: parts[part].line) { body in
          body.beforeComment.last.map { !",[{".utf8.contains($0) } ?? false
        }
        if needsComma, !isClosed { noteFault(at: part) }
        isClosed = "]}".utf8.contains(token.marker)
      }
      part -= 1
    }
  }
}
