/// How the bytes of a text stand for its characters, as far as the text itself says so.
package enum TextEncoding: CaseIterable, Hashable, Sendable {
  case utf8, utf16LittleEndian, utf16BigEndian, utf32LittleEndian, utf32BigEndian

  /// The byte-order mark, U+FEFF, that a text may begin with.
  package var mark: [UInt8] {
    switch self {
    case .utf8: [0xEF, 0xBB, 0xBF]
    case .utf16LittleEndian: [0xFF, 0xFE]
    case .utf16BigEndian: [0xFE, 0xFF]
    case .utf32LittleEndian: [0xFF, 0xFE, 0, 0]
    case .utf32BigEndian: [0, 0, 0xFE, 0xFF]
    }
  }

  /// Bytes of a code unit.
  var width: Int {
    switch self {
    case .utf8: 1
    case .utf16LittleEndian, .utf16BigEndian: 2
    case .utf32LittleEndian, .utf32BigEndian: 4
    }
  }

  var isLittleEndian: Bool { self == .utf16LittleEndian || self == .utf32LittleEndian }
}

extension TextEncoding {
  /// The mark with which a text begins; the longest, for that of UTF-16 begins that of UTF-32.
  init?(markOf start: ArraySlice<UInt8>) {
    let found = TextEncoding.allCases.filter { start.starts(with: $0.mark) }.max { $0.width < $1.width }
    guard let found else { return nil }
    self = found
  }

  /// The encoding of a text without a mark whose first character is of ASCII, as that of every JSON text is: it shows in
  /// which of the first bytes are zero (RFC 4627, 3).
  init(zerosOf start: ArraySlice<UInt8>) {
    let zeros = start.prefix(4).map { $0 == 0 }
    self =
      switch zeros {
      case [true, true, true, false]: .utf32BigEndian
      case [false, true, true, true]: .utf32LittleEndian
      case _ where zeros.starts(with: [true, false]): .utf16BigEndian
      case _ where zeros.starts(with: [false, true]): .utf16LittleEndian
      default: .utf8
      }
  }
}
