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
      token.hasAnchor = token.kind != .plain && (value.has("&", at: 0) || value.has("*", at: 0))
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
    func add(_ kind: Outline.Part.Kind, _ token: LineToken?, line: Int, rank: Int) {
      let part = builder.add(kind, token, line: line, rank: rank)
      while ranks.count < part { ranks.append(nil) }
      if exchange(&ranks[builder.parts[part].parent], with: rank) ?? rank != rank { builder.noteFault() }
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
      default: builder.add(.line, token, line: index, rank: rank(of: index).rank, isSection: token.kind == .rule)
      }
      if token.hasAnchor, !tokens.withBody(of: index, { resolvesAlias($0, &anchors) }) {
        builder.noteFault()
      }
      if token.repeatsInlineKey { builder.noteFault() }
      if token.opensValue {
        while let next = tokens.next(after: end - 1), next < range.upperBound, tokens[next].indent > token.size {
          end = next + 1
        }
        addValue(index..<end, of: tokens, to: &builder)
      }
      index = end
    }
  }

  private static func addValue(_ range: Range<Int>, of tokens: LineTokens, to builder: inout OutlineBuilder) {
    guard range.count > 1 else { return }
    let isFlow = tokens.withBody(of: range.lowerBound) {
      $0.has("[", at: $0.count - 1) || $0.has("{", at: $0.count - 1)
    }
    builder.addBlock(.verbatim, range.dropFirst(), of: tokens, rank: .max - 1)
    if isFlow { builder.noteMissingCommas(in: range.dropFirst(), of: tokens) }
  }

  /// Notes the anchor that a line defines. Returns false if its value is an alias without an anchor.
  private static func resolvesAlias(_ body: Bytes, _ anchors: inout Set<Digest>) -> Bool {
    var start = body.has("-", at: 0) ? body.skipping(from: 1, while: \.isBlank) : 0
    if let colon = endOfKey(in: body.rest(from: start)) {
      start = body.skipping(from: start + colon + 1, while: \.isBlank)
    }
    guard body.has("&", at: start) || body.has("*", at: start) else { return true }
    let name = Digest(body.part(start + 1..<body.skipping(from: start) { !$0.isBlank }))
    if body.has("&", at: start) { anchors.insert(name) }
    return anchors.contains(name)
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
