import MoaiCRDT

/// Why what a person saved or typed is no JSON: the cause, where the strict parser knows only the byte that it met.
package struct JSONMistake: Error, Hashable, Sendable {
  /// The value that was being read.
  package let pointer: JSONPointer
  package let place: TextPlace
  /// Bytes before the place; nil if they are not those of the file.
  private let offset: Int?
  package let cause: String
}

extension JSONMistake: CustomStringConvertible {
  package var description: String { "\(location)\(pointer.isRoot ? "" : ", at \(pointer)"): \(cause)" }

  /// `line 3, column 5 (byte 60)`.
  package var location: String { "\(place)" + (offset.map { " (byte \($0))" } ?? "") }
}

extension JSONParser {
  /// Reads what a person or a program has saved, in any encoding that it names (see ``TextDecoder``).
  package func parse(saved bytes: [UInt8]) throws(JSONMistake) -> StateValue {
    var decoder = TextDecoder()
    var text = decoder.decode(bytes)
    text += decoder.finish()
    return try parse(text: text, isAsSaved: decoder.encoding == .utf8 && !decoder.hadMark)
  }

  /// Reads a text that is UTF-8 already.
  ///
  /// - Parameter isAsSaved: its bytes are those that a person finds in the file.
  package func parse(text: [UInt8], isAsSaved: Bool = true) throws(JSONMistake) -> StateValue {
    do {
      return try parse(text)
    } catch {
      throw JSONMistake(error, in: text, isAsSaved: isAsSaved)
    }
  }

  /// Reads the body of a request. A byte-order mark is ignored, as RFC 8259, 8.1 allows; all else is read strictly.
  package func parse(body: UnsafeRawBufferPointer) throws(JSONError) -> StateValue {
    let mark = TextEncoding.utf8.mark
    return try parse(body.starts(with: mark) ? UnsafeRawBufferPointer(rebasing: body.dropFirst(mark.count)) : body)
  }
}

extension JSONMistake {
  package init(_ error: JSONError, in text: [UInt8], isAsSaved: Bool = true) {
    var place = error.offset
    var found: String?
    if let file = FileKind(of: text) {
      place = 0
      found = file.advice
    } else if let fault = UTF8Fault(in: text[...]), error.reason == .invalidUTF8 || fault.offset <= error.offset {
      place = fault.offset
      found = fault.description
    } else {
      found = Glance(text, at: error.offset).cause(of: error)
    }
    pointer = error.pointer
    self.place = TextPlace(of: place, in: text)
    offset = isAsSaved ? place : nil
    cause = found ?? error.detail
  }
}

/// A file that is no text, known by its first bytes.
private struct FileKind {
  let advice: String

  private static let kinds: [(start: [UInt8], advice: String)] = [
    ([0x1F, 0x8B], "this is a gzip file, not text; unpack it first, with gzip -dc"),
    ([0x28, 0xB5, 0x2F, 0xFD], "this is a zstd file, not text; unpack it first, with zstd -dc"),
    ([0xFD, 0x37, 0x7A, 0x58, 0x5A], "this is an xz file, not text; unpack it first, with xz -dc"),
    (Array("BZh9".utf8), "this is a bzip2 file, not text; unpack it first, with bzip2 -dc"),
    (Array("PK".utf8) + [3, 4], "this is a ZIP file, not text, as spreadsheets (.xlsx, .ods) are; it must be JSON"),
    ([0xD0, 0xCF, 0x11, 0xE0], "this is an old Office file, not text, as spreadsheets (.xls) are; it must be JSON"),
    (Array("SQLite format 3".utf8), "this is an SQLite file, not text; 'moai-flow restore' reads a backup"),
    (Array("%PDF".utf8), "this is a PDF file; it must be JSON"),
  ]

  init?(of text: [UInt8]) {
    guard let kind = FileKind.kinds.first(where: { text.starts(with: $0.start) }) else { return nil }
    advice = kind.advice
  }
}

/// What stands around the place where the parser gave up.
private struct Glance {
  /// Bytes of a word that is looked at.
  private static let wordLimit = 64

  private let text: [UInt8]
  private let place: Int
  private let next: String
  /// The last character before that is no space; nil at the beginning.
  private let previous: UInt8?

  init(_ text: [UInt8], at offset: Int) {
    self.text = text
    place = min(offset, text.count)
    next = String(decoding: text[place...].prefix(Glance.wordLimit), as: UTF8.self)
    previous = text[..<place].last { !Glance.isSpace($0) }
  }

  private static func isSpace(_ byte: UInt8) -> Bool { [0x20, 0x09, 0x0A, 0x0D].contains(byte) }

  /// Nil: the parser has said it best.
  func cause(of error: JSONError) -> String? {
    switch error.reason {
    case .unexpectedEnd(let expected) where previous == nil:
      "there is nothing here: the text ends where \(expected) should follow"
    case .controlCharacter where [0x0A, 0x0D].contains(text[place]):
      "a string continues after the end of its line; write the line end as \\n"
    case .controlCharacter where text[place] == 0x09: "a tab in a string; write it as \\t"
    case .malformedEscape: "a malformed escape; a backslash in a string is written twice, as in \"C:\\\\Users\""
    case .unexpectedByte, .trailingBytes, .malformedNumber: sign ?? word ?? number(in: error) ?? shape(of: error)
    default: nil
    }
  }

  /// Signs that other notations have.
  private var sign: String? {
    for start in ["//", "/*", "#"] where next.hasPrefix(start) {
      return "a comment, which JSON does not allow; remove it"
    }
    if next.hasPrefix("```") { return "a Markdown fence (```); give only the text inside it" }
    if next.hasPrefix("]") || next.hasPrefix("}"), previous == UInt8(ascii: ",") {
      return "a comma with nothing after it; remove it"
    }
    if next.hasPrefix("'") { return "single quotes; JSON needs double quotes" }
    if next.hasPrefix("<") { return "HTML or XML; it must be JSON" }
    guard let scalar = next.unicodeScalars.first, !scalar.isASCII else { return nil }
    let name = scalar.properties.name.map { ", \($0.lowercased())" } ?? ""
    let isQuote = scalar.properties.isQuotationMark
    return "the character U+\(String(scalar.value, radix: 16, uppercase: true))\(name)"
      + (isQuote ? "; JSON needs plain double quotes" : ", which JSON allows only in strings")
  }

  /// Words for what JSON writes otherwise or not at all.
  private var word: String? {
    let word = next.prefix { $0.isLetter || $0 == "-" || $0 == "+" }
    let plain = word.lowercased()
    return switch plain {
    case "nan", "infinity", "-infinity", "inf", "-inf", "+infinity", "+inf":
      "\(word), which is not a number in JSON; write null or a string"
    case "true", "false", "null": word == plain ? nil : "\(word), which JSON writes as \(plain)"
    case "none", "nil", "undefined": "\(word), which JSON writes as null"
    default: nil
    }
  }

  /// Numbers as people and spreadsheets write them.
  private func number(in error: JSONError) -> String? {
    guard place < text.count else { return nil }
    let isDigit = 0x30...0x39 ~= text[place]
    switch error.reason {
    case .malformedNumber where text[place...].starts(with: [0x30]): return "a number that begins with an extra zero"
    case .unexpectedByte(_, "a field name") where isDigit && previous == UInt8(ascii: ","):
      return "a comma in a number; JSON uses a decimal point"
    case .unexpectedByte(UInt8(ascii: "+"), "a value"), .unexpectedByte(UInt8(ascii: "."), "a value"):
      return "\(error.detail); a number must begin with a digit or a minus"
    default: return nil
    }
  }

  private func shape(of error: JSONError) -> String? {
    if case .trailingBytes = error.reason {
      if text[place] < 0x20 { return "\(error.detail): the control character 0x\(String(text[place], radix: 16))" }
      guard next.first.map({ "{[\"-0123456789tfn".contains($0) }) == true else { return nil }
      return switch text[..<place].last(where: { $0 != 0x20 && $0 != 0x09 }) {
      case 0x0A: "a second value begins here, but only one is allowed; give JSON Lines one line at a time"
      case 0x0D: "a second value begins after a lone carriage return; save the file with LF line endings"
      default: nil
      }
    }
    if case .unexpectedByte(let byte, "a field name") = error.reason, byte != UInt8(ascii: "}") {
      return "\(error.detail); names must have double quotes"
    }
    guard previous == nil, next.first?.isLetter == true else { return nil }
    let line = next.prefix { !$0.isNewline }
    if line.contains(/^[\w-]+\s*[:=]/) { return "\(error.detail); this may be YAML or TOML, but it must be JSON" }
    if line.contains(/[;,\t]/) { return "\(error.detail); this may be a table (CSV), but it must be JSON" }
    return nil
  }
}
