/// Follows the lines of one YAML value that is not a block collection, and checks their syntax.
struct YAMLValue {
  private enum Style {
    case plain
    /// A scalar after `|` or `>`. Its first line sets the indentation.
    case block(indent: Int?)
    /// A value in quotation marks or brackets.
    case delimited
    /// A collection that starts on its parent's line, as in `- - a`. It is not checked.
    case nested
    /// Only comments may follow.
    case ended
  }

  private var style = Style.plain
  private var depth = 0
  private var quote: UInt8?
  /// In brackets, whether the next character starts a key or a value.
  private var startsNode = true
  /// In brackets, whether a colon may follow. An element has one key, which must be on one line.
  private var allowsColon = true
  private var hasFault = false
  let isCollection: Bool
  /// The anchors and aliases in the value, in order.
  private(set) var references: [(name: Digest, isAlias: Bool)] = []

  /// - Parameter text: the first line after its key or dash.
  init(_ text: Bytes) {
    var text = text
    while text.has("&", at: 0) || text.has("!", at: 0) || text.has("*", at: 0) {
      let end = text.skipping { !$0.isBlank }
      if !text.has("!", at: 0) { references.append((Digest(text.part(1..<end)), text.has("*", at: 0))) }
      if text.has("*", at: 0) { style = .ended }
      text = text.rest(from: end).trimmed
    }
    isCollection = text.has("[", at: 0) || text.has("{", at: 0)
    if text.has("|", at: 0) || text.has(">", at: 0) {
      style = .block(indent: text.prefix(3).contains(where: \.isDecimalDigit) ? 0 : nil)
    } else if isCollection || text.hasQuote(at: 0) {
      style = .delimited
      scan(text)
    } else if text.has("-", at: 0), text.has(" ", at: 1) {
      style = .nested
    } else if YAMLValue.hasComment(text) {
      style = .ended
    }
  }

  /// Whether a bracket or a quotation mark is still open.
  var isOpen: Bool { depth > 0 || quote != nil }
  var isWellFormed: Bool { !hasFault && !isOpen }

  /// Adds a further line that is not blank.
  mutating func add(_ text: Bytes, _ token: LineToken) {
    switch style {
    case .nested: break
    case .delimited: scan(text)
    case .block(let indent) where token.indent >= indent ?? 0: style = .block(indent: indent ?? token.indent)
    case .plain where token.name == nil: if YAMLValue.hasComment(text) { style = .ended }
    case .plain, .block, .ended:
      hasFault = hasFault || token.kind != .comment
      style = .ended
    }
  }

  private static func hasComment(_ text: Bytes) -> Bool { text.indices.contains { startsComment(text, at: $0) } }

  private static func startsComment(_ text: Bytes, at offset: Int) -> Bool {
    text.has("#", at: offset) && (offset == 0 || text[offset - 1].isBlank)
  }

  private mutating func scan(_ text: Bytes) {
    allowsColon = allowsColon && startsNode
    var offset = 0
    while offset < text.count, quote != nil || !YAMLValue.startsComment(text, at: offset) {
      offset = quote == nil ? scanToken(at: offset, of: text) : scanQuoted(at: offset, of: text)
      guard !isOpen else { continue }
      let rest = text.rest(from: offset).trimmed
      hasFault = hasFault || !rest.isEmpty && !rest.has("#", at: 0)
      style = .ended
      return
    }
  }

  private mutating func scanQuoted(at offset: Int, of text: Bytes) -> Int {
    let isDouble = quote == UInt8(ascii: "\"")
    if isDouble ? text.has("\\", at: offset) : text.has("'", at: offset) && text.has("'", at: offset + 1) {
      return offset + 2
    }
    if text[offset] == quote { quote = nil }
    return offset + 1
  }

  private mutating func scanToken(at offset: Int, of text: Bytes) -> Int {
    var end = offset + 1
    switch Unicode.Scalar(text[offset]) {
    case " ", "\t": return end
    case "[", "{": depth += 1
    case "]", "}": depth -= 1
    case "\"" where startsNode, "'" where startsNode: quote = text[offset]
    case "&" where startsNode, "*" where startsNode:
      end = text.skipping(from: offset) { !$0.isBlank && !",]}".utf8.contains($0) }
      references.append((Digest(text.part(offset + 1..<end)), text.has("*", at: offset)))
    case ":" where end == text.count || text[end].isBlank:
      hasFault = hasFault || !allowsColon
      allowsColon = false
    default: break
    }
    if "[{,".utf8.contains(text[offset]) { allowsColon = true }
    startsNode = "[{,:".utf8.contains(text[offset]) || startsNode && text.has("&", at: offset)
    return end
  }
}
