/// Makes UTF-8 of a text as editors, shells and spreadsheets save it: with a byte-order mark or without, in UTF-8, UTF-16
/// or UTF-32.
///
/// It takes the text in pieces of any size and holds back at most a character, so a large file needs no more memory than a
/// small one. UTF-8 goes through as it is: whoever reads it looks whether it is valid. What is damaged in another encoding
/// becomes bytes that are no UTF-8 either, so that the same look finds it.
package struct TextDecoder: Sendable {
  /// Whether the first character is one of ASCII, as in JSON; then UTF-16 and UTF-32 are known without a mark.
  private let beginsWithASCII: Bool
  /// Nil: the text has not said it yet.
  package private(set) var encoding: TextEncoding?
  /// Whether the text began with a byte-order mark.
  package private(set) var hadMark = false
  /// What needs more bytes to be read.
  private var rest: [UInt8] = []
  /// Whether a leading line feed was returned before the encoding was known.
  private var returnedLineFeed = false

  package init(beginsWithASCII: Bool = true) {
    self.beginsWithASCII = beginsWithASCII
  }

  /// Takes the next piece and returns what can be read of it.
  package mutating func decode(_ piece: [UInt8]) -> [UInt8] {
    let bytes = rest.isEmpty ? piece : rest + piece
    rest = []
    guard let encoding else { return begin(bytes, isAll: false) }
    return encoding == .utf8 ? bytes : transcode(bytes[...], from: encoding)
  }

  /// Ends the text and returns what was held back.
  package mutating func finish() -> [UInt8] {
    let left = rest
    rest = []
    guard let encoding else { return left.isEmpty ? [] : begin(left, isAll: true) + finish() }
    guard encoding != .utf8, !left.isEmpty else { return left }
    return TextDecoder.cut
  }

  /// The whole of a text that is there already.
  package static func text(of bytes: [UInt8], beginsWithASCII: Bool = true) -> [UInt8] {
    var decoder = TextDecoder(beginsWithASCII: beginsWithASCII)
    let text = decoder.decode(bytes)
    let end = decoder.finish()
    return end.isEmpty ? text : text + end
  }

  /// The first byte of a character whose others are missing.
  private static let cut: [UInt8] = [0xF0]
  /// In place of a number that is no character: no byte of UTF-8.
  private static let noCharacter: UInt8 = 0xFF

  // MARK: The beginning

  private mutating func begin(_ bytes: [UInt8], isAll: Bool) -> [UInt8] {
    guard isAll || TextDecoder.isTelling(bytes) else {
      rest = bytes
      // This byte starts a line feed in every possible encoding, and the sender may wait for a response to the line.
      guard bytes.first == 0x0A, !returnedLineFeed else { return [] }
      returnedLineFeed = true
      return [0x0A]
    }
    if let marked = TextEncoding(markOf: bytes[...]) {
      encoding = marked
      hadMark = true
      let text = bytes.dropFirst(marked.mark.count)
      return marked == .utf8 ? Array(text) : transcode(text, from: marked)
    }
    let found = beginsWithASCII ? TextEncoding(zerosOf: bytes[...]) : .utf8
    encoding = found
    let text = found == .utf8 ? bytes : transcode(bytes[...], from: found)
    return returnedLineFeed ? Array(text.dropFirst()) : text
  }

  /// Whether more bytes would say nothing else about the encoding.
  private static func isTelling(_ bytes: [UInt8]) -> Bool {
    if bytes.count >= 4 { return true }
    let marks = TextEncoding.allCases.map(\.mark)
    return bytes.count >= 2 && !bytes.contains(0)
      && !marks.contains { $0.starts(with: bytes) || bytes.starts(with: $0) }
  }

  // MARK: UTF-16 and UTF-32

  private mutating func transcode(_ bytes: ArraySlice<UInt8>, from encoding: TextEncoding) -> [UInt8] {
    var text: [UInt8] = []
    text.reserveCapacity(bytes.count)
    let width = encoding.width
    var place = bytes.startIndex
    while place + width <= bytes.endIndex {
      var code = TextDecoder.unit(of: bytes, at: place, encoding)
      var length = width
      if width == 2, 0xD800..<0xDC00 ~= code {
        guard place + 4 <= bytes.endIndex else { break }
        let second = TextDecoder.unit(of: bytes, at: place + 2, encoding)
        if 0xDC00..<0xE000 ~= second {
          code = 0x10000 + (code - 0xD800) << 10 + (second - 0xDC00)
          length = 4
        }
      }
      TextDecoder.append(code, to: &text)
      place += length
    }
    rest = Array(bytes[place...])
    return text
  }

  private static func unit(of bytes: ArraySlice<UInt8>, at place: Int, _ encoding: TextEncoding) -> UInt32 {
    var unit: UInt32 = 0
    for index in 0..<encoding.width {
      let byte = bytes[place + (encoding.isLittleEndian ? encoding.width - 1 - index : index)]
      unit = unit << 8 | UInt32(byte)
    }
    return unit
  }

  /// Half a surrogate pair is written as if it were a character, which UTF-8 forbids.
  private static func append(_ code: UInt32, to text: inout [UInt8]) {
    func tail(_ shift: UInt32) -> UInt8 { UInt8(0x80 | code >> shift & 0x3F) }
    switch code {
    case 0..<0x80: text.append(UInt8(code))
    case 0x80..<0x800: text += [UInt8(0xC0 | code >> 6), tail(0)]
    case 0x800..<0x10000: text += [UInt8(0xE0 | code >> 12), tail(6), tail(0)]
    case 0x10000..<0x110000: text += [UInt8(0xF0 | code >> 18), tail(12), tail(6), tail(0)]
    default: text.append(noCharacter)
    }
  }
}
