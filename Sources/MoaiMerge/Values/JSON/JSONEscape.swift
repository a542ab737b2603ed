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
    let bytes = text.string.utf8
    return text.count + 2 + (bytes.withContiguousStorageIfAvailable(addedSize) ?? addedSize(Array(bytes)))
  }

  /// Bytes that the escapes add.
  private static func addedSize(_ bytes: some Collection<UInt8>) -> Int {
    // Every stored value is measured, and few have an escape. Without a branch the compiler looks at many bytes at once: eight times as fast.
    var isNeededSomewhere: UInt8 = 0
    for byte in bytes {
      isNeededSomewhere |= (byte < 0x20 ? 1 : 0) | (byte == 0x22 ? 1 : 0) | (byte == backslash ? 1 : 0)
    }
    guard isNeededSomewhere != 0 else { return 0 }
    return bytes.reduce(0) { isNeeded($1) ? $0 + text($1).count - 1 : $0 }
  }

  private static let backslash: UInt8 = 0x5C

  private static func hexDigit(_ nibble: UInt8) -> UInt8 {
    nibble < 10 ? 0x30 + nibble : 0x61 - 10 + nibble
  }
}
