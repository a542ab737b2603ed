import MoaiCRDT

/// The syntax of a JSON text. Unlike ``JSONFile``, it allows repeated keys, and any number, string and depth.
struct JSONSyntax {
  private enum Expected { case value, key, colon, comma }

  /// Whether the text has no comment and no trailing comma.
  private let isStrict: Bool
  private var repeatedKeys: Set<Digest> = []

  /// Nil unless the text is one object or one list.
  init?(_ text: [UInt8]) {
    guard let first = text.first(where: { !$0.isSpace }), "{[/".utf8.contains(first) else { return nil }
    var comments: [JSONFile.Comment] = []
    let strict = JSONFile.strict(text, comments: &comments)
    isStrict = strict == text
    guard strict.withUnsafeBufferPointer({ read($0.trimmed) }) else { return nil }
  }

  /// Whether a parser that accepts both sides would accept this text too.
  func isAsValid(as first: JSONSyntax, _ second: JSONSyntax) -> Bool {
    (isStrict || !first.isStrict || !second.isStrict)
      && repeatedKeys.subtracting(first.repeatedKeys).isSubset(of: second.repeatedKeys)
  }

  private mutating func read(_ text: Bytes) -> Bool {
    // For each open bracket, the keys so far. A list has none.
    var open: [Set<Digest>?] = []
    var expected = Expected.value
    var isEmpty = false
    var offset = 0
    while offset < text.count {
      let marker = Unicode.Scalar(text[offset])
      let isInObject = open.last.map { $0 != nil }
      var end = offset + 1
      switch (marker, expected) {
      case ("{", .value), ("[", .value):
        open.append(marker == "{" ? [] : nil)
        expected = marker == "{" ? .key : .value
      case ("}", _), ("]", _):
        guard isInObject == (marker == "}"), isEmpty || expected == .comma else { return false }
        open.removeLast()
        expected = .comma
      case (",", .comma) where !open.isEmpty: expected = isInObject == true ? .key : .value
      case (":", .colon): expected = .value
      case ("\"", .key), ("\"", .value):
        end = text.endOfQuote(at: offset) ?? text.count
        let key = Digest(text.part(offset..<end))
        if expected == .key, open[open.count - 1]?.insert(key).inserted == false { repeatedKeys.insert(key) }
        expected = expected == .key ? .colon : .comma
      case (_, .value):
        end = text.skipping(from: offset) { $0.isWordByte || "+-.".utf8.contains($0) }
        let word = String(decoding: text[offset..<end], as: UTF8.self)
        guard ["true", "false", "null"].contains(word) || Double(word) != nil else { return false }
        expected = .comma
      default: return false
      }
      isEmpty = marker == "{" || marker == "["
      offset = text.skipping(from: end, while: \.isSpace)
    }
    return open.isEmpty && expected == .comma
  }
}
