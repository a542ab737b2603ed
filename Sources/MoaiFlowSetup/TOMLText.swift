import MoaiCRDT
package import MoaiFlow

/// The table headers and assignments of a TOML text, with their positions.
package struct TOMLText {
  package struct Statement {
    /// Its lines, including the last line break.
    package let range: Range<Int>
    /// The names of the tables and of the key, without quotes.
    package let path: [String]
    /// Nil for a table header.
    package let value: StateValue?
    /// The value as it was written, without comments.
    package var literal = ""
    /// Whether it is a header in double brackets, which adds a table to an array.
    package var isArrayHeader = false
  }

  package let bytes: [UInt8]
  package let statements: [Statement]

  package init(_ bytes: [UInt8]) throws(SetupProblem) {
    var scanner = TOMLScanner(bytes)
    self.bytes = bytes
    statements = try scanner.document()
  }
}

/// Scans TOML. It decodes strings, arrays, tables and Booleans. Numbers and dates become strings, without validation.
private struct TOMLScanner {
  /// The deepest nesting of arrays and inline tables.
  private static let depth = 200

  private let bytes: [UInt8]
  private var place = 0
  /// The comments inside the current value.
  private var comments: [Range<Int>] = []

  init(_ bytes: [UInt8]) {
    self.bytes = bytes
    if bytes.starts(with: TextMark.bytes) { place = TextMark.bytes.count }
  }

  mutating func document() throws(SetupProblem) -> [TOMLText.Statement] {
    if let fault = UTF8Fault(in: bytes[...]) { throw problem("\(fault)", at: fault.offset) }
    var statements: [TOMLText.Statement] = []
    var table: [String] = []
    while true {
      let start = place
      skipBlanks()
      guard let byte else { return statements }
      if byte == UInt8(ascii: "#") || byte.isEndOfLine {
        try endLine()
      } else if byte == UInt8(ascii: "[") {
        let brackets = bytes[place...].starts(with: "[[".utf8) ? 2 : 1
        place += brackets
        table = try names()
        for _ in 0..<brackets { try take("]") }
        try endLine()
        statements.append(
          TOMLText.Statement(range: start..<place, path: table, value: nil, isArrayHeader: brackets == 2))
      } else {
        let name = try names()
        try take("=")
        skipBlanks()
        let valueStart = place
        let value = try value(depth: 0)
        let literal = takeLiteral(from: valueStart)
        try endLine()
        statements.append(TOMLText.Statement(range: start..<place, path: table + name, value: value, literal: literal))
      }
    }
  }

  /// The text of the value that was just scanned, without its comments.
  private mutating func takeLiteral(from start: Int) -> String {
    var literal: [UInt8] = []
    var done = start
    for comment in exchange(&comments, with: []) {
      literal += bytes[done..<comment.lowerBound]
      done = comment.upperBound
    }
    return String(decoding: literal + bytes[done..<place], as: UTF8.self)
  }

  private mutating func names() throws(SetupProblem) -> [String] {
    var names: [String] = []
    repeat {
      if !names.isEmpty { place += 1 }
      skipBlanks()
      if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "'") {
        names.append(try text())
      } else {
        let start = place
        while let byte, byte.isBareName { place += 1 }
        guard place > start else { throw problem("a name is missing") }
        names.append(String(decoding: bytes[start..<place], as: UTF8.self))
      }
      skipBlanks()
    } while byte == UInt8(ascii: ".")
    return names
  }

  private mutating func value(depth: Int) throws(SetupProblem) -> StateValue {
    guard depth < TOMLScanner.depth else { throw problem("more than \(TOMLScanner.depth) levels") }
    switch byte {
    case UInt8(ascii: "\""), UInt8(ascii: "'"): return StateValue(try text())
    case UInt8(ascii: "["):
      return .array(
        try items(until: UInt8(ascii: "]")) { scanner throws(SetupProblem) in try scanner.value(depth: depth + 1) })
    case UInt8(ascii: "{"):
      let fields = try items(until: UInt8(ascii: "}")) { scanner throws(SetupProblem) in
        let name = try scanner.names()
        try scanner.take("=")
        scanner.skipBlanks()
        return (name.joined(separator: "."), try scanner.value(depth: depth + 1))
      }
      return .object(fields.reduce(StateObject.empty) { $0.setting(UTF8String($1.0), to: $1.1) })
    default:
      let start = place
      while let byte, !byte.isEndOfLine, !",]}#".utf8.contains(byte) {
        // A date may have a blank before its time.
        if byte.isBlank, place - start != "2020-02-02".utf8.count || bytes[start + 4] != UInt8(ascii: "-") { break }
        place += 1
      }
      let end = bytes[start..<place].lastIndex { !$0.isBlank }.map { $0 + 1 } ?? start
      let word = String(decoding: bytes[start..<end], as: UTF8.self)
      guard !word.isEmpty else { throw problem("a value is missing") }
      return word == "true" ? true : word == "false" ? false : StateValue(word)
    }
  }

  private mutating func items<Item>(
    until end: UInt8, _ item: (inout Self) throws(SetupProblem) -> Item
  ) throws(SetupProblem) -> [Item] {
    var items: [Item] = []
    var mayFollow = true
    place += 1
    try skipLines()
    while byte != end {
      guard mayFollow else { throw problem("a comma is missing") }
      items.append(try item(&self))
      try skipLines()
      mayFollow = byte == UInt8(ascii: ",")
      if mayFollow {
        place += 1
        try skipLines()
      }
    }
    place += 1
    return items
  }

  /// A text in any of the four forms.
  private mutating func text() throws(SetupProblem) -> String {
    let start = place
    guard let quote = byte else { throw problem("a string is missing") }
    let isLong = bytes[place...].starts(with: [quote, quote, quote])
    place += isLong ? 3 : 1
    var text: [UInt8] = []
    while let next = byte {
      if next == quote, !isLong || bytes[place...].starts(with: [quote, quote, quote]) {
        place += isLong ? 3 : 1
        // Up to two quotation marks may stand before the last three.
        while isLong, byte == quote { place += 1 }
        return String(decoding: text, as: UTF8.self)
      }
      if next.isEndOfLine, !isLong { break }
      place += 1
      guard next == UInt8(ascii: "\\"), quote == UInt8(ascii: "\"") else {
        text.append(next)
        continue
      }
      text += try escape()
    }
    throw problem("a string is not closed", at: start)
  }

  /// What stands behind a backslash.
  private mutating func escape() throws(SetupProblem) -> [UInt8] {
    guard let letter = byte else { throw problem("a string is not closed") }
    place += 1
    let digits: Int
    switch letter {
    case UInt8(ascii: "n"): return [0x0A]
    case UInt8(ascii: "t"): return [0x09]
    case UInt8(ascii: "r"): return [0x0D]
    case UInt8(ascii: "b"): return [0x08]
    case UInt8(ascii: "f"): return [0x0C]
    case UInt8(ascii: "e"): return [0x1B]
    case UInt8(ascii: "x"): digits = 2
    case UInt8(ascii: "u"): digits = 4
    case UInt8(ascii: "U"): digits = 8
    case UInt8(ascii: "\""), UInt8(ascii: "\\"): return [letter]
    case _ where letter.isSpace:
      while let byte, byte.isSpace { place += 1 }
      return []
    default: throw problem("a string has an invalid escape", at: place - 2)
    }
    let hexadecimal = String(decoding: bytes[place...].prefix(digits), as: UTF8.self)
    guard let scalar = UInt32(hexadecimal, radix: 16).flatMap(Unicode.Scalar.init), hexadecimal.utf8.count == digits
    else { throw problem("a string has an invalid escape", at: place - 2) }
    place += digits
    return Array(String(scalar).utf8)
  }

  private mutating func take(_ sign: Unicode.Scalar) throws(SetupProblem) {
    skipBlanks()
    guard byte == UInt8(ascii: sign) else { throw problem("\(sign) is missing") }
    place += 1
  }

  private mutating func skipBlanks() {
    while let byte, byte.isBlank { place += 1 }
  }

  /// Skips white space and comments inside an array or an inline table.
  private mutating func skipLines() throws(SetupProblem) {
    while let next = byte {
      if next == UInt8(ascii: "#") {
        let start = place
        skipLine()
        comments.append(start..<place)
      } else if next.isSpace {
        place += 1
      } else {
        return
      }
    }
    throw problem("an array or a table is not closed")
  }

  private mutating func skipLine() {
    while let byte, !byte.isEndOfLine { place += 1 }
  }

  /// Skips the rest of a line, which may have only a comment. A carriage return alone does not end a line.
  private mutating func endLine() throws(SetupProblem) {
    skipBlanks()
    if byte == UInt8(ascii: "#") { skipLine() }
    if bytes[place...].starts(with: "\r\n".utf8) { place += 1 }
    guard byte == UInt8(ascii: "\n") || byte == nil else { throw problem("unexpected text at the end of the line") }
    if byte != nil { place += 1 }
  }

  private var byte: UInt8? { place < bytes.count ? bytes[place] : nil }

  private func problem(_ text: String, at offset: Int? = nil) -> SetupProblem {
    SetupProblem("is not TOML: \(text), at \(TextPlace(of: min(offset ?? place, bytes.count), in: bytes))")
  }
}

extension UInt8 {
  fileprivate var isBareName: Bool {
    switch self {
    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
      UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "_"):
      true
    default: false
    }
  }
}
