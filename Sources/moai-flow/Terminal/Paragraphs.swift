/// Text for people: each sentence on lines of its own, broken between words, the rest of a sentence indented under its
/// beginning.
struct Paragraphs {
  private let width: Int
  private(set) var lines: [String] = []

  init(width: Int) {
    self.width = width
  }

  /// Adds a line that must keep its spacing, such as a line of a diff.
  mutating func addUnbroken(_ line: String, indentation: Int) {
    lines.append(String(repeating: " ", count: indentation) + line)
  }

  mutating func add(_ text: String, indentation: Int = 0, isDim: Bool = false) {
    let margin = String(repeating: " ", count: indentation)
    var line = margin
    var isEmpty = true
    for word in text.split(separator: " ", omittingEmptySubsequences: false) {
      if !isEmpty, line.columns + 1 + word.columns > width {
        lines.append(isDim ? Terminal.dimmed(line) : line)
        line = margin + "  "
        isEmpty = true
      }
      line += isEmpty ? String(word) : " \(word)"
      isEmpty = false
    }
    lines.append(isDim ? Terminal.dimmed(line) : line)
  }
}

extension StringProtocol {
  /// Columns on a terminal, colours aside.
  ///
  /// Terminals differ in what they draw as one sign, such as a family. Its parts are counted, so that no line is longer than it seems.
  var columns: Int {
    var count = 0
    var isEscape = false
    for scalar in unicodeScalars {
      if scalar == "\u{1B}" { isEscape = true }
      if !isEscape { count += scalar.columns }
      if isEscape, scalar == "m" { isEscape = false }
    }
    return count
  }
}

extension Unicode.Scalar {
  fileprivate var columns: Int {
    switch value {
    case ..<0x300: return 1
    // It makes an emoji of a sign that takes one column.
    case 0xFE0F: return 1
    // East Asian wide and fullwidth characters (Unicode Standard Annex 11).
    case 0x1100...0x115F, 0x2E80...0x303E, 0x3041...0xA4CF, 0xA960...0xA97F, 0xAC00...0xD7A3, 0xF900...0xFAFF,
      0xFE10...0xFE19, 0xFE30...0xFE6F, 0xFF01...0xFF60, 0xFFE0...0xFFE6, 0x16FE0...0x18DFF, 0x1AFF0...0x1B2FF,
      0x20000...0x3FFFD:
      return 2
    default: break
    }
    switch properties.generalCategory {
    case .nonspacingMark, .enclosingMark, .format: return 0
    default: return properties.isEmojiPresentation ? 2 : 1
    }
  }
}
