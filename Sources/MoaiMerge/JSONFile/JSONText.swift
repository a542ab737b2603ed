/// The positions of the values in a JSON text, which may have comments and trailing commas (JSONC).
///
/// It does not validate strings and numbers, because other programs write some that ``JSONParser`` rejects, such as
/// half an emoji at the end of a truncated title.
package struct JSONText {
  package struct Node {
    package enum Content {
      case object([Item])
      case list([Item])
      case scalar
    }

    package let range: Range<Int>
    package let content: Content
  }

  /// A field of an object, or an element of a list.
  package struct Item {
    package let name: String?
    /// The offset of its name, or else of its value.
    package let start: Int
    package let value: Node
    /// The offset of the comma after it.
    package fileprivate(set) var comma: Int?
  }

  /// Why a text is not JSON, with the line and column.
  package struct Mistake: Error {
    package let description: String
  }

  package let bytes: [UInt8]
  /// Nil if the text has only spaces and comments.
  package let root: Node?

  package init(scanning bytes: [UInt8]) throws(JSONText.Mistake) {
    var scanner = JSONTextScanner(bytes)
    self.bytes = bytes
    root = try scanner.document()
  }
}

extension JSONText.Node {
  package var items: [JSONText.Item] {
    switch content {
    case .object(let items), .list(let items): items
    case .scalar: []
    }
  }

  package var isObject: Bool { if case .object = content { true } else { false } }
  package var isList: Bool { if case .list = content { true } else { false } }
}

/// Reads a text of JSONC from its beginning to its end.
private struct JSONTextScanner {
  /// Objects and lists in one another at most: no configuration has so many, and each takes some of the stack.
  private static let depth = 200

  private let bytes: [UInt8]
  private var place = 0

  init(_ bytes: [UInt8]) {
    self.bytes = bytes
    if bytes.starts(with: TextMark.bytes) { place = TextMark.bytes.count }
  }

  mutating func document() throws(JSONText.Mistake) -> JSONText.Node? {
    if let fault = UTF8Fault(in: bytes[...]) { throw problem("\(fault)", at: fault.offset) }
    try skipSpace()
    guard place < bytes.count else { return nil }
    let root = try value(depth: 0)
    try skipSpace()
    guard place == bytes.count else { throw problem("unexpected text after the end of the document") }
    return root
  }

  private mutating func value(depth: Int) throws(JSONText.Mistake) -> JSONText.Node {
    guard depth < JSONTextScanner.depth else { throw problem("more than \(JSONTextScanner.depth) levels") }
    let start = place
    switch byte {
    case UInt8(ascii: "{"):
      let items = try items(until: UInt8(ascii: "}"), named: true, depth: depth)
      return JSONText.Node(range: start..<place, content: .object(items))
    case UInt8(ascii: "["):
      let items = try items(until: UInt8(ascii: "]"), named: false, depth: depth)
      return JSONText.Node(range: start..<place, content: .list(items))
    case UInt8(ascii: "\""): try skipString()
    default: try skipWord()
    }
    return JSONText.Node(range: start..<place, content: .scalar)
  }

  private mutating func items(
    until end: UInt8, named: Bool, depth: Int
  ) throws(JSONText.Mistake) -> [JSONText.Item] {
    var items: [JSONText.Item] = []
    place += 1
    try skipSpace()
    while byte != end {
      if let last = items.last, last.comma == nil { throw problem("a comma is missing") }
      let start = place
      let name = named ? try self.name() : nil
      items.append(JSONText.Item(name: name, start: start, value: try value(depth: depth + 1), comma: nil))
      try skipSpace()
      if byte == UInt8(ascii: ",") {
        items[items.count - 1].comma = place
        place += 1
        try skipSpace()
      }
    }
    place += 1
    return items
  }

  private mutating func name() throws(JSONText.Mistake) -> String {
    let start = place
    guard byte == UInt8(ascii: "\"") else { throw problem("a field needs a name in quotation marks") }
    try skipString()
    let text = bytes[start..<place]
    try skipSpace()
    guard byte == UInt8(ascii: ":") else { throw problem("a colon is missing") }
    place += 1
    try skipSpace()
    // One that the parser refuses is none that anybody looks for.
    return (try? JSONParser().parse(Array(text)))?.stringValue ?? String(decoding: text, as: UTF8.self)
  }

  private mutating func skipString() throws(JSONText.Mistake) {
    let start = place
    place += 1
    while let next = byte, next != UInt8(ascii: "\""), next >= 0x20 {
      place += 1
      // Whatever it stands for, it does not end the text.
      if next == UInt8(ascii: "\\"), let escaped = byte, escaped >= 0x20 { place += 1 }
    }
    guard byte == UInt8(ascii: "\"") else {
      place = start
      throw problem("a string is not closed")
    }
    place += 1
  }

  /// A number, `true`, `false` or `null`.
  private mutating func skipWord() throws(JSONText.Mistake) {
    let start = place
    while let byte, byte.isWord { place += 1 }
    let word = String(decoding: bytes[start..<place], as: UTF8.self)
    guard ["true", "false", "null"].contains(word) || bytes[start..<place].isNumber else {
      place = start
      throw problem(word.isEmpty ? "a value is missing" : "\(word.prefix(32)) is not a value")
    }
  }

  private mutating func skipSpace() throws(JSONText.Mistake) {
    while let next = byte {
      if next.isSpace {
        place += 1
      } else if let end = bytes.endOfComment(at: place) {
        place = end
      } else if bytes[place...].starts(with: "/*".utf8) {
        throw problem("a comment is not closed")
      } else {
        return
      }
    }
  }

  private var byte: UInt8? { place < bytes.count ? bytes[place] : nil }

  private func problem(_ text: String, at offset: Int? = nil) -> JSONText.Mistake {
    JSONText.Mistake(
      description: "is not JSON: \(text), at \(TextPlace(of: min(offset ?? place, bytes.count), in: bytes))")
  }
}

extension UInt8 {
  fileprivate var isWord: Bool {
    switch self {
    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
      UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "+"), UInt8(ascii: "-"), UInt8(ascii: "."), 0x80...:
      true
    default: false
    }
  }
}

extension ArraySlice<UInt8> {
  /// Whether it is a number as JSON has it, of any size.
  fileprivate var isNumber: Bool {
    var rest = first == UInt8(ascii: "-") ? dropFirst() : self
    func digits() -> Int { rest.prefix { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }.count }
    let whole = digits()
    guard whole == 1 || whole > 1 && rest.first != UInt8(ascii: "0") else { return false }
    rest = rest.dropFirst(whole)
    if rest.first == UInt8(ascii: ".") {
      rest = rest.dropFirst()
      let fraction = digits()
      guard fraction > 0 else { return false }
      rest = rest.dropFirst(fraction)
    }
    if rest.first == UInt8(ascii: "e") || rest.first == UInt8(ascii: "E") {
      rest = rest.dropFirst()
      if rest.first == UInt8(ascii: "+") || rest.first == UInt8(ascii: "-") { rest = rest.dropFirst() }
      let exponent = digits()
      guard exponent > 0 else { return false }
      rest = rest.dropFirst(exponent)
    }
    return rest.isEmpty
  }
}

extension [UInt8] {
  /// The end of the comment that starts at an offset: the end of its line, or after `*/`. Nil if there is no complete one.
  package func endOfComment(at place: Int) -> Int? {
    if self[place...].starts(with: "//".utf8) { return self[place...].firstIndex(where: \.isEndOfLine) ?? count }
    guard self[place...].starts(with: "/*".utf8) else { return nil }
    var place = place + 2
    while place + 1 < count {
      if self[place] == UInt8(ascii: "*"), self[place + 1] == UInt8(ascii: "/") { return place + 2 }
      place += 1
    }
    return nil
  }
}
