/// A set of Unicode scalars in a pattern. As in ECMA-262, `\d` and `\w` match only ASCII.
indirect enum ScalarClass: Sendable {
  case range(ClosedRange<UInt32>)
  case property(@Sendable (Unicode.Scalar) -> Bool)
  case union([ScalarClass])
  case not(ScalarClass)

  static func scalar(_ value: UInt32) -> ScalarClass { .range(value...value) }

  var onlyScalar: UInt32? { if case .range(let range) = self, range.count == 1 { range.lowerBound } else { nil } }

  func contains(_ scalar: Unicode.Scalar) -> Bool {
    switch self {
    case .range(let range): range.contains(scalar.value)
    case .property(let has): has(scalar)
    case .union(let members): members.contains { $0.contains(scalar) }
    case .not(let other): !other.contains(scalar)
    }
  }

  /// The units of a ``ValidationBudget`` that ``contains(_:)`` takes.
  var cost: Int {
    switch self {
    case .range, .property: 0
    case .union(let members): members.count / 2
    case .not(let other): other.cost
    }
  }
}

extension ScalarClass {
  static let word = property { scalar in
    "a"..."z" ~= scalar || "A"..."Z" ~= scalar || "0"..."9" ~= scalar || scalar == "_"
  }
  static let anyButLineBreak = property { $0 != "\n" && $0 != "\r" && $0 != "\u{2028}" && $0 != "\u{2029}" }
  private static let digit = range(0x30...0x39)
  private static let space = property { $0 == "\u{FEFF}" || $0 != "\u{85}" && $0.properties.isWhitespace }

  /// By the character after the backslash. Outside brackets, `\b` is an anchor.
  static let escapes: [Unicode.Scalar: ScalarClass] = [
    "d": digit, "D": .not(digit), "w": word, "W": .not(word), "s": space, "S": .not(space), "0": scalar(0),
    "b": scalar(8), "t": scalar(9), "n": scalar(10), "v": scalar(11), "f": scalar(12), "r": scalar(13),
  ]

  /// The class for `\p{name}`: a general category, or one of a few binary properties.
  static func property(named name: String) -> ScalarClass? {
    switch name {
    case "Alphabetic": return .property { $0.properties.isAlphabetic }
    case "White_Space": return .property { $0.properties.isWhitespace }
    case "Emoji": return .property { $0.properties.isEmoji }
    case "Emoji_Presentation": return .property { $0.properties.isEmojiPresentation }
    case "ASCII": return .range(0...0x7F)
    default:
      let code = categoryNames[name] ?? name
      let selected = Set(categories.filter { !code.isEmpty && $0.key.hasPrefix(code) }.values)
      return selected.isEmpty ? nil : .property { selected.contains($0.properties.generalCategory) }
    }
  }

  private static let categoryNames = [
    "Letter": "L", "Lowercase_Letter": "Ll", "Uppercase_Letter": "Lu", "Mark": "M", "Number": "N", "digit": "Nd",
    "Decimal_Number": "Nd", "Punctuation": "P", "Symbol": "S", "Separator": "Z", "Control": "Cc",
  ]

  private static let categories: [String: Unicode.GeneralCategory] = [
    "Lu": .uppercaseLetter, "Ll": .lowercaseLetter, "Lt": .titlecaseLetter, "Lm": .modifierLetter, "Lo": .otherLetter,
    "Mn": .nonspacingMark, "Mc": .spacingMark, "Me": .enclosingMark, "Nd": .decimalNumber, "Nl": .letterNumber,
    "No": .otherNumber, "Pc": .connectorPunctuation, "Pd": .dashPunctuation, "Ps": .openPunctuation,
    "Pe": .closePunctuation, "Pi": .initialPunctuation, "Pf": .finalPunctuation, "Po": .otherPunctuation,
    "Sm": .mathSymbol, "Sc": .currencySymbol, "Sk": .modifierSymbol, "So": .otherSymbol, "Zs": .spaceSeparator,
    "Zl": .lineSeparator, "Zp": .paragraphSeparator, "Cc": .control, "Cf": .format, "Cs": .surrogate,
    "Co": .privateUse, "Cn": .unassigned,
  ]
}
