/// The kinds of HTML block in CommonMark 0.31.2, section 4.6, by how they end.
enum HTMLBlock {
  case rawText, comment, instruction, declaration, characterData
  case endsBeforeBlankLine

  private static let rawTags = ["pre", "script", "style", "textarea"]
  private static let openings: [(String, HTMLBlock)] = [
    ("<!--", .comment), ("<?", .instruction), ("<![CDATA[", .characterData),
  ]
  private static let blockTags = Set(
    """
    address article aside base basefont blockquote body caption center col colgroup dd details dialog dir div dl dt \
    fieldset figcaption figure footer form frame frameset h1 h2 h3 h4 h5 h6 head header hr html iframe legend li link \
    main menu menuitem nav noframes ol optgroup option p param search section summary table tbody td tfoot th thead \
    title tr track ul
    """.split(separator: " ").map(String.init))

  /// Nil unless the line starts an HTML block.
  init?(startingWith line: Bytes, interruptsParagraph: Bool) {
    guard line.has("<", at: 0) else { return nil }
    if let (_, block) = HTMLBlock.openings.first(where: { line.starts(with: $0.0.utf8) }) {
      self = block
      return
    }
    let isClosing = line.has("/", at: 1)
    let start = isClosing || line.has("!", at: 1) ? 2 : 1
    guard start < line.count, line[start].isASCIILetter else { return nil }
    let end = line.skipping(from: start) { $0.isASCIILetter || $0.isDecimalDigit || $0 == UInt8(ascii: "-") }
    let name = String(decoding: line[start..<end], as: UTF8.self).lowercased()
    let endsName = end == line.count || line[end].isBlank || line.has(">", at: end)
    if line.has("!", at: 1) {
      self = .declaration
    } else if !isClosing, endsName, HTMLBlock.rawTags.contains(name) {
      self = .rawText
    } else if endsName || line[end...].starts(with: "/>".utf8), HTMLBlock.blockTags.contains(name) {
      self = .endsBeforeBlankLine
    } else if !interruptsParagraph, HTMLBlock.completesTag(line.rest(from: end), isClosing: isClosing) {
      self = .endsBeforeBlankLine
    } else {
      return nil
    }
  }

  /// Whether a line closes the block, and so is its last.
  func ends(with line: Bytes) -> Bool {
    guard line.contains(UInt8(ascii: ">")) else { return false }
    let endings: [String]
    switch self {
    case .rawText: endings = HTMLBlock.rawTags.map { "</\($0)>" }
    case .comment: endings = ["-->"]
    case .instruction: endings = ["?>"]
    case .declaration: endings = [">"]
    case .characterData: endings = ["]]>"]
    case .endsBeforeBlankLine: return false
    }
    let lowercased = line.map { $0.isASCIILetter ? $0 | 0x20 : $0 }
    return endings.contains { lowercased.containsRun($0.utf8) }
  }

  /// Whether the text after a tag's name is exactly the rest of that tag.
  private static func completesTag(_ text: Bytes, isClosing: Bool) -> Bool {
    var offset = 0
    while !isClosing, let end = endOfAttribute(at: offset, in: text) { offset = end }
    let rest = text.rest(from: offset).trimmed
    return rest.elementsEqual(">".utf8) || !isClosing && rest.elementsEqual("/>".utf8)
  }

  private static func endOfAttribute(at start: Int, in text: Bytes) -> Int? {
    let name = text.skipping(from: start, while: \.isBlank)
    guard name > start, name < text.count, text[name].isASCIILetter || "_:".utf8.contains(text[name]) else {
      return nil
    }
    let nameEnd = text.skipping(from: name) { $0.isASCIILetter || $0.isDecimalDigit || "_.:-".utf8.contains($0) }
    let equals = text.skipping(from: nameEnd, while: \.isBlank)
    guard text.has("=", at: equals) else { return nameEnd }
    let value = text.skipping(from: equals + 1, while: \.isBlank)
    if text.hasQuote(at: value) { return text[(value + 1)...].firstIndex(of: text[value]).map { $0 + 1 } }
    let end = text.skipping(from: value) { !$0.isBlank && !"\"'=<>`".utf8.contains($0) }
    return end > value ? end : nil
  }
}

extension UInt8 {
  fileprivate var isASCIILetter: Bool { self | 0x20 >= UInt8(ascii: "a") && self | 0x20 <= UInt8(ascii: "z") }
}
