import MoaiCRDT

/// The properties of a whole text that merge apart from its lines: the byte order mark, the line ends, trailing spaces
/// and the final line break. An editor that converts one of them has not changed every line.
struct TextConventions {
  /// The texts in the merged conventions, without a byte order mark. Every line has a line break.
  private(set) var texts: Sides<[UInt8]>
  let hasMark: Bool
  private let endsLine: Bool
  let lineBreak: [UInt8]

  private static let carriageReturn = UInt8(ascii: "\r")

  init(_ versions: Sides<[UInt8]>) {
    hasMark = versions.map { $0.starts(with: TextMark.bytes) }.changed
    texts = versions.map { $0.starts(with: TextMark.bytes) ? Array($0.dropFirst(TextMark.bytes.count)) : $0 }
    let ends = texts.map(LineEnds.init)
    var usesCRLF = ends.all.first { $0.hasAny }?.startsWithCRLF ?? false
    if let converter = [ends.stored, ends.written].first(where: { $0.isConversion(of: ends.base) }) {
      usesCRLF = converter.hasCRLF
      texts = texts.map { TextConventions.converting($0, toCRLF: converter.hasCRLF) }
    }
    lineBreak = Array((usesCRLF ? "\r\n" : "\n").utf8)
    endsLine = texts.map(TextConventions.isClosed).changed
    texts = texts.map(closing)
    let trimmer = MergeConflict.Side.allCases.first { !ends[$0].hasTrailingSpace && versions[$0].last?.isBlank != true }
    if ends.base.hasTrailingSpace, let trimmer { trimLinesOfBase(as: trimmer) }
  }

  /// A text with a line break after its last line. Otherwise that line would look changed when another is appended.
  func closing(_ text: [UInt8]) -> [UInt8] { TextConventions.isClosed(text) ? text : text + lineBreak }

  private static func isClosed(_ text: [UInt8]) -> Bool { text.last ?? UTF8String.lineFeed == UTF8String.lineFeed }

  /// A merged text with its byte order mark, and without a final line break if it should have none.
  func finishing(_ text: [UInt8]) -> [UInt8] {
    var text = text
    if !endsLine, text.last == UTF8String.lineFeed {
      text.removeLast(text.reversed().starts(with: lineBreak.reversed()) ? lineBreak.count : 1)
    }
    return hasMark ? TextMark.bytes + text : text
  }

  /// Applies a side's removal of all trailing spaces to the base's lines. Spaces that the other side added stay.
  private mutating func trimLinesOfBase(as side: MergeConflict.Side) {
    let table = LineTable(expectingBytes: texts.base.count)
    let base = table.lines(of: texts.base)
    let known = table.count
    func trimming(_ lines: [Int]) -> [UInt8] {
      var text: [UInt8] = []
      for line in lines {
        var body = table[line]
        while line < known, body.last?.isSpace == true { body.removeLast() }
        text += body
        if line < known { text += table[line].dropFirst(body.count).drop(while: \.isBlank) }
      }
      return text
    }
    texts.base = trimming(base)
    texts[side.other] = trimming(table.lines(of: texts[side.other]))
  }

  private static func converting(_ text: [UInt8], toCRLF: Bool) -> [UInt8] {
    var converted: [UInt8] = []
    converted.reserveCapacity(text.count + text.count / 16)
    for byte in text {
      if byte == UTF8String.lineFeed, (converted.last == carriageReturn) != toCRLF {
        if toCRLF { converted.append(carriageReturn) } else { converted.removeLast() }
      }
      converted.append(byte)
    }
    return converted
  }

  private struct LineEnds {
    var hasLF = false
    var hasCRLF = false
    var startsWithCRLF = false
    var hasTrailingSpace = false

    init(_ text: [UInt8]) {
      text.withUnsafeBufferPointer { text in
        var end = 0
        while end < text.count {
          end = text.endOfLine(at: end)
          guard text[end - 1] == UTF8String.lineFeed else { return }
          let isCRLF = end > 1 && text[end - 2] == carriageReturn
          if !hasAny { startsWithCRLF = isCRLF }
          if isCRLF { hasCRLF = true } else { hasLF = true }
          let last = end - (isCRLF ? 3 : 2)
          if last >= 0, text[last].isBlank { hasTrailingSpace = true }
        }
      }
    }

    var hasAny: Bool { hasLF || hasCRLF }

    /// Whether all its lines end in one way, and the base has lines that end in the other.
    func isConversion(of base: LineEnds) -> Bool { hasLF != hasCRLF && (hasLF ? base.hasCRLF : base.hasLF) }
  }
}

/// The byte order mark that some editors put before a text.
package enum TextMark {
  package static let bytes: [UInt8] = [0xEF, 0xBB, 0xBF]
}
