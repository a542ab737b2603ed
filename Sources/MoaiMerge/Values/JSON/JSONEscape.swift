package import MoaiCRDT

/// The escapes of the canonical form: `"` and `\`, the five short ones, `\u00xx` in lower case for the other control
/// characters, and nothing else.
package enum JSONEscape {
  /// The canonical bytes of one byte of a string.
  static func text(_ byte: UInt8) -> [UInt8] {
    switch byte {
    case 0x22: [backslash, 0x22]
    case backslash: [backslash, backslash]
    case 0x08: [backslash, UInt8(ascii: "b")]
    case 0x09: [backslash, UInt8(ascii: "t")]
    case 0x0A: [backslash, UInt8(ascii: "n")]
    case 0x0C: [backslash, UInt8(ascii: "f")]
    case 0x0D: [backslash, UInt8(ascii: "r")]
    case 0..<0x20: [backslash, UInt8(ascii: "u"), 0x30, 0x30, hexDigit(byte >> 4), hexDigit(byte & 15)]
    default: [byte]
    }
  }

  @inline(__always)
  static func isNeeded(_ byte: UInt8) -> Bool {
    byte < 0x20 || byte == 0x22 || byte == backslash
  }

  /// Bytes of the string with its quotation marks and escapes.
  package static func quotedSize(_ text: UTF8String) -> Int {
    text.count + 2 + text.withBytes(addedSize)
  }

  /// The bytes that the escapes add.
  private static func addedSize(_ bytes: Bytes) -> Int {
    var size = 0
    var offset = 0
    while offset < bytes.count {
      // Eight bytes count at once, unless they have another control character than a line feed.
      if offset + 8 <= bytes.count {
        let word = bytes.word(at: offset)
        let lineFeeds = word.marks(of: UTF8String.lineFeed)
        if (word & 0xE0E0_E0E0_E0E0_E0E0).marks(of: 0) == lineFeeds {
          size += (lineFeeds | word.marks(of: 0x22) | word.marks(of: backslash)).markCount
          offset += 8
          continue
        }
      }
      let end = min(offset + 8, bytes.count)
      while offset < end {
        let byte = bytes[offset]
        if isNeeded(byte) { size += byte >= 0x20 || byte >= 0x08 && byte <= 0x0D && byte != 0x0B ? 1 : 5 }
        offset += 1
      }
    }
    return size
  }

  private static let backslash: UInt8 = 0x5C

  private static func hexDigit(_ nibble: UInt8) -> UInt8 {
    nibble < 10 ? 0x30 + nibble : 0x61 - 10 + nibble
  }
}
