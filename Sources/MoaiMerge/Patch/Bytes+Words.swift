// Words in a typed text (`docs/internals/CopyProtocol.md`, "Comparing texts"). The clients use the same rule.
extension Bytes {
  /// The range with the rest of the words, numbers and graphemes directly before and after it.
  func words(around range: Range<Int>) -> Range<Int> {
    var start = range.lowerBound
    var end = range.upperBound
    while let previous = scalarStart(before: start), isInWord(at: previous) || splitsGrapheme(at: start) {
      start = previous
    }
    while let next = scalar(at: end), isInWord(at: end) || splitsGrapheme(at: end) { end += next.utf8.count }
    return start..<end
  }

  private func isInWord(at offset: Int) -> Bool {
    let byte = self[offset]
    guard byte < 0x80 else { return scalar(at: offset)?.isInSpacedWord == true }
    guard byte == UInt8(ascii: ".") || byte == UInt8(ascii: ",") else { return byte.isWordByte }
    return offset > 0 && offset + 1 < count && self[offset - 1].isDecimalDigit && self[offset + 1].isDecimalDigit
  }

  private func splitsGrapheme(at offset: Int) -> Bool {
    guard let previous = scalarStart(before: offset), let left = scalar(at: previous), let right = scalar(at: offset)
    else { return false }
    // Finding where one flag of several ends would need a count from their start, so they stay together.
    return right.extendsGrapheme || left == "\u{200D}" || left.isRegionalIndicator && right.isRegionalIndicator
  }

  private func scalarStart(before offset: Int) -> Int? { (0..<offset).last(where: isScalarBoundary) }

  private func scalar(at offset: Int) -> Unicode.Scalar? {
    var decoder = UTF8()
    var bytes = self[offset...].makeIterator()
    return if case .scalarValue(let scalar) = decoder.decode(&bytes) { scalar } else { nil }
  }
}

extension Unicode.Scalar {
  /// Thai to Myanmar, Khmer, Tai and Balinese, the scripts of China and Japan, Yi, and Javanese to Tai Viet.
  private static let scriptsWithoutSpaces: [ClosedRange<UInt32>] = [
    0x0E00...0x109F, 0x1780...0x17FF, 0x1950...0x1B7F, 0x2E80...0x312F, 0x3190...0xA4CF, 0xA980...0xAADF,
    0xF900...0xFAFF, 0xFF66...0xFF9F, 0x1AFF0...0x1B2FF, 0x20000...0x3FFFF,
  ]

  /// Whether it is a letter, a mark or a decimal digit of a script that is written with spaces.
  fileprivate var isInSpacedWord: Bool {
    switch properties.generalCategory {
    case .uppercaseLetter, .lowercaseLetter, .titlecaseLetter, .modifierLetter, .otherLetter, .decimalNumber,
      .nonspacingMark, .spacingMark, .enclosingMark:
      !Self.scriptsWithoutSpaces.contains { $0.contains(value) }
    default: false
    }
  }

  /// Whether it is a mark, a joiner, a skin tone or a tag.
  fileprivate var extendsGrapheme: Bool {
    guard !isASCII else { return false }
    return [.nonspacingMark, .spacingMark, .enclosingMark].contains(properties.generalCategory) || value == 0x200D
      || 0x1F3FB...0x1F3FF ~= value || 0xE0020...0xE007F ~= value
  }

  fileprivate var isRegionalIndicator: Bool { 0x1F1E6...0x1F1FF ~= value }
}
