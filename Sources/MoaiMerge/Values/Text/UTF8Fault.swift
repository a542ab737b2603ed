/// A place in a text as editors name it, both counted from 1, the column in bytes.
package struct TextPlace: Hashable, Sendable, CustomStringConvertible {
  package let line: Int
  package let column: Int

  package init(of offset: Int, in text: [UInt8]) {
    let before = text.prefix(offset)
    line = before.count { $0 == UInt8(ascii: "\n") } + 1
    column = offset - (before.lastIndex(of: UInt8(ascii: "\n")) ?? -1)
  }

  package var description: String { "line \(line), column \(column)" }
}

/// Where a text stops being UTF-8, and what it may be there.
package struct UTF8Fault: Hashable, Sendable {
  /// Bytes from the start.
  package let offset: Int
  private let byte: UInt8
  private let isCut: Bool

  /// Nil: the text is valid UTF-8.
  package init?(in text: ArraySlice<UInt8>) {
    var place = text.startIndex
    while place < text.endIndex {
      let length = UTF8Fault.length(at: place, in: text)
      guard length > 0 else {
        offset = place - text.startIndex
        byte = text[place]
        // The last character of a file that was not copied to its end. One byte alone is more likely a letter of a code page.
        let rest = text[(place + 1)...]
        isCut =
          rest.isEmpty
          ? byte == 0xF0 : 0xE0..<0xF5 ~= byte && rest.count < 3 && rest.allSatisfy { 0x80..<0xC0 ~= $0 }
        return
      }
      place += length
    }
    return nil
  }

  /// Bytes of the character; 0: there is none.
  private static func length(at place: Int, in text: ArraySlice<UInt8>) -> Int {
    func follows(_ offset: Int, _ range: Range<UInt8> = 0x80..<0xC0) -> Bool {
      place + offset < text.endIndex && range ~= text[place + offset]
    }
    // The Unicode Standard, table 3-7.
    switch text[place] {
    case 0..<0x80: return 1
    case 0xC2..<0xE0: return follows(1) ? 2 : 0
    case 0xE0: return follows(1, 0xA0..<0xC0) && follows(2) ? 3 : 0
    case 0xED: return follows(1, 0x80..<0xA0) && follows(2) ? 3 : 0
    case 0xE1..<0xF0: return follows(1) && follows(2) ? 3 : 0
    case 0xF0: return follows(1, 0x90..<0xC0) && follows(2) && follows(3) ? 4 : 0
    case 0xF1..<0xF4: return follows(1) && follows(2) && follows(3) ? 4 : 0
    case 0xF4: return follows(1, 0x80..<0x90) && follows(2) && follows(3) ? 4 : 0
    default: return 0
    }
  }
}

extension UTF8Fault: CustomStringConvertible {
  /// What is wrong, and what to do. Of all code pages the one is named that most programs on Windows save in.
  package var description: String {
    if isCut { return "invalid UTF-8: the text ends in the middle of a character; check whether it was truncated" }
    let digits = "0x" + String(byte, radix: 16)
    guard let character = UTF8Fault.windows1252(byte) else { return "invalid UTF-8: byte \(digits)" }
    return "invalid UTF-8: this is text in cp1252 or another code page (byte \(digits), there \"\(character)\"); "
      + "save it as UTF-8"
  }

  /// Nil for the five bytes that stand for nothing.
  private static func windows1252(_ byte: UInt8) -> Character? {
    guard byte < 0xA0 else { return Character(Unicode.Scalar(byte)) }
    let high = Array("€\0‚ƒ„…†‡ˆ‰Š‹Œ\0Ž\0\0‘’“”•–—˜™š›œ\0žŸ")
    let character = high[Int(byte) - 0x80]
    return character == "\0" ? nil : character
  }
}
