/// Reads the tables and keys of TOML. A table whose name extends that of the previous one is below it.
enum TOMLReader {
  /// Further segments of a dotted name count as one.
  private static let segmentLimit = 16

  static func classify(_ token: inout LineToken, _ body: Bytes) {
    if body.has("#", at: 0) {
      token.kind = .comment
      return
    }
    let name = name(in: body)
    guard let last = name.prefixes.last, body.has(body.has("[", at: 0) ? "]" : "=", at: name.end) else { return }
    token.kind = body.has("[", at: 1) ? .arrayTable : body.has("[", at: 0) ? .table : .entry
    token.name = token.kind == .entry ? last : last.followed(by: last)
    token.size = name.prefixes.count
    var value = ValueScanner()
    if token.kind == .entry { value.scan(body.rest(from: name.end)) }
    token.opensValue = value.isOpen
    token.repeatsInlineKey = body.contains(UInt8(ascii: "{")) && body.repeatsInlineKey(endingWith: "=")
  }

  /// The dotted name of a key or table, as a digest of each of its prefixes.
  ///
  /// - Parameter table: the digest of the table that a key is in.
  static func name(in body: Bytes, below table: Digest = Digest(0)) -> (prefixes: [Digest], end: Int) {
    var prefixes: [Digest] = []
    var offset = body.has("[", at: 0) ? (body.has("[", at: 1) ? 2 : 1) : 0
    while true {
      offset = body.skipping(from: offset, while: \.isBlank)
      let quote = body.hasQuote(at: offset) ? 1 : 0
      let bare = { body.skipping(from: offset) { $0.isWordByte || $0 == UInt8(ascii: "_") || $0 == UInt8(ascii: "-") } }
      guard let end = quote == 1 ? body.endOfQuote(at: offset) : bare(), end > offset else { return ([], offset) }
      let prefix = (prefixes.last ?? table).followed(by: Digest(body.part(offset + quote..<end - quote)))
      if prefixes.count == segmentLimit { prefixes.removeLast() }
      prefixes.append(prefix)
      offset = body.skipping(from: end, while: \.isBlank)
      guard body.has(".", at: offset) else { return (prefixes, offset) }
      offset += 1
    }
  }

  static func read(_ tokens: LineTokens, into builder: inout OutlineBuilder) {
    // The open tables. `scope` tells the elements of an array apart.
    var tables: [(name: Digest, scope: Int)] = []
    var definitions = Definitions()
    func depth(ofTableAt index: Int) -> Int {
      let outer = tokens.withBody(of: index) { name(in: $0).prefixes.dropLast() }
      return tables.prefix { outer.contains($0.name) }.count
    }
    func rank(of index: Int) -> (rank: Int, isSection: Bool) {
      let isTable = tokens[index].kind == .table || tokens[index].kind == .arrayTable
      return (isTable ? 1 + depth(ofTableAt: index) : OutlineBuilder.rank(atIndent: 0), isTable)
    }
    var index = 0
    while index < tokens.count {
      let token = tokens[index]
      var end = index + 1
      switch token.kind {
      case .blank: break
      case .comment: end = builder.addComments(from: index, of: tokens, before: tokens.count, rank: rank)
      case .table, .arrayTable:
        tables.removeLast(tables.count - depth(ofTableAt: index))
        let part = builder.add(
          token.kind == .table ? .entry : .record, token, line: index, rank: 1 + tables.count, isSection: true)
        let prefixes = tokens.withBody(of: index) { name(in: $0).prefixes }
        builder.tables.append(.init(part: part, prefixes: prefixes))
        let scope = tables.last?.scope ?? 0
        if !definitions.add(prefixes, as: token.kind, in: scope) { builder.noteFault() }
        tables.append((prefixes[prefixes.count - 1], token.kind == .table ? scope : part))
      case .entry:
        builder.add(.entry, token, line: index, rank: OutlineBuilder.rank(atIndent: 0))
        let prefixes = tokens.withBody(of: index) { name(in: $0, below: tables.last?.name ?? Digest(0)).prefixes }
        if !definitions.add(prefixes, as: .entry, in: tables.last?.scope ?? 0) { builder.noteFault() }
        if token.repeatsInlineKey { builder.noteFault() }
        if token.opensValue { end = addValue(ofKeyAt: index, of: tokens, to: &builder) }
      default:
        builder.add(.line, token, line: index, rank: OutlineBuilder.rank(atIndent: 0))
        builder.noteFault()
      }
      index = end
    }
  }

  /// Adds the further lines of an array or a string, and returns the index after them.
  private static func addValue(ofKeyAt start: Int, of tokens: LineTokens, to builder: inout OutlineBuilder) -> Int {
    var value = ValueScanner()
    tokens.withBody(of: start) { value.scan($0.rest(from: name(in: $0).end)) }
    var hasString = false
    var end = start + 1
    while end < tokens.count, value.isOpen {
      hasString = hasString || value.quote != nil
      tokens.withBody(of: end) { value.scan($0) }
      end += 1
    }
    builder.addBlock(.verbatim, start + 1..<end, of: tokens, rank: .max - 1, isCollection: !hasString)
    if !hasString { builder.noteMissingCommas(in: start + 1..<end, of: tokens) }
    // A key inside an array means that its closing bracket has moved.
    if value.isOpen || !hasString && (start + 1..<end).contains(where: { tokens[$0].kind == .entry }) {
      builder.noteFault()
    }
    return end
  }

  /// Follows the brackets and multi-line strings of a value.
  private struct ValueScanner {
    private var depth = 0
    private(set) var quote: UInt8?

    var isOpen: Bool { depth > 0 || quote != nil }

    mutating func scan(_ text: Bytes) {
      var offset = 0
      while offset < text.count, quote != nil || !text.has("#", at: offset) {
        let byte = text[offset]
        if text.hasQuote(at: offset), quote ?? byte == byte, text[offset...].starts(with: [byte, byte, byte]) {
          quote = quote == nil ? byte : nil
          offset += 3
        } else if quote != nil {
          offset += quote == UInt8(ascii: "\"") && text.has("\\", at: offset) ? 2 : 1
        } else if text.hasQuote(at: offset) {
          offset = text.endOfQuote(at: offset) ?? text.count
        } else {
          if text.has("[", at: offset) || text.has("{", at: offset) { depth += 1 }
          if text.has("]", at: offset) || text.has("}", at: offset) { depth -= 1 }
          offset += 1
        }
      }
    }
  }

  /// The names that a text has defined so far. TOML allows one definition of each.
  private struct Definitions {
    private enum Definition { case value, table, array, dottedParent, tableParent }

    private var numbering = Numbering()
    private var definitions: [Definition] = []

    /// Returns false if the name, or one of its prefixes, already has another meaning.
    mutating func add(_ prefixes: [Digest], as kind: LineToken.Kind, in scope: Int) -> Bool {
      var isValid = true
      for (index, prefix) in prefixes.enumerated() {
        let parent: Definition = kind == .entry ? .dottedParent : .tableParent
        let new = index < prefixes.count - 1 ? parent : kind == .entry ? .value : kind == .table ? .table : .array
        let number = numbering.number(of: prefix.followed(by: Digest(scope)))
        guard number < definitions.count else {
          definitions.append(new)
          continue
        }
        switch (definitions[number], new) {
        case (.tableParent, .table): definitions[number] = .table
        case (.array, .array), (.dottedParent, .dottedParent): break
        case (let old, .tableParent) where old != .value: break
        default: isValid = false
        }
      }
      return isValid
    }
  }
}
