import MoaiCRDT

extension StateValue {
  /// JSON on one line, for every reader there is, that does nothing but be read.
  package var line: String { JSONWriter.text(self, style: .spaced).harmless }
}

extension String {
  /// The text with what would steer a terminal, turn the text's direction, end a line for some reader, or be seen by a model alone
  /// as escapes of JSON: in JSON it reads back as the same value. Line feeds stay.
  package var harmless: String { replacingHidden(isForModels: false) { $0.jsonEscape } }

  /// Like ``harmless``, for output that is already laid out. It keeps tabs, carriage returns and escape sequences.
  package var harmlessKeepingLayout: String {
    replacingHidden(isForModels: false) { scalar in
      scalar == "\t" || scalar == "\r" || scalar == "\u{1B}" ? String(scalar) : scalar.jsonEscape
    }
  }
}

// MARK: For models

extension StateValue {
  /// What a model can read without being steered: in texts and names, characters that hide or steer are written out, as `⟦U+202E⟧`.
  package var visible: StateValue { mappingTexts { $0.visible } ?? self }

  /// The reverse of ``visible``, for what a model writes after it has read it.
  package var revealed: StateValue { mappingTexts { $0.revealed } ?? self }

  /// - Returns: nil: every text stays as it is.
  private func mappingTexts(_ transform: (String) -> String) -> StateValue? {
    func changed(_ text: UTF8String) -> UTF8String? {
      let new = UTF8String(transform(text.string))
      return new == text ? nil : new
    }
    switch self {
    case .null, .bool, .int, .double: return nil
    case .string(let text): return changed(text).map { .string($0) }
    case .array(let elements):
      let new = elements.map { $0.mappingTexts(transform) }
      return new.contains { $0 != nil } ? .array(zip(elements, new).map { $1 ?? $0 }) : nil
    case .object(let object):
      let new = object.fields.map { (changed($0.name), $0.value.mappingTexts(transform)) }
      guard new.contains(where: { $0 != nil || $1 != nil }) else { return nil }
      let fields = zip(object.fields, new).map { StateObject.Field($1.0 ?? $0.name, $1.1 ?? $0.value) }
      // Two names that become one are left alone.
      return (try? StateObject(fields)).map { .object($0) }
    }
  }
}

extension String {
  /// The text with each character that hides or steers written out, as `⟦U+202E⟧`. Nothing is lost: ``revealed`` is the text again,
  /// since what looks like such a mark already has its bracket written out, too.
  package var visible: String { replacingHidden(isForModels: true) { $0.writtenOut } }

  /// The text with the characters that ``visible`` has written out.
  package var revealed: String {
    guard unicodeScalars.contains(.bracket) else { return self }
    return replacing(/⟦U\+([0-9A-F]{4,6})⟧/.matchingSemantics(.unicodeScalar)) { match in
      guard let scalar = UInt32(match.1, radix: 16).flatMap({ Unicode.Scalar($0) }),
        scalar == .bracket || scalar.disguise != .none
      else { return String(match.0) }
      return String(scalar)
    }
  }

  /// - Parameter isForModels: tabs and the ends of lines stay, and marks are told from what looks like them.
  fileprivate func replacingHidden(isForModels: Bool, _ shown: (Unicode.Scalar) -> String) -> String {
    // Most texts are plain.
    if utf8.allSatisfy({ 0x20...0x7E ~= $0 || $0 == 0x0A }) { return self }
    let scalars = unicodeScalars
    // In a text of Braille its blank is the space.
    let hasBraille = scalars.contains { 0x2801...0x28FF ~= $0.value }
    var text = ""
    var (written, place) = (scalars.startIndex, scalars.startIndex)
    var previous: Unicode.Scalar?
    while place < scalars.endIndex {
      let (scalar, next) = (scalars[place], scalars.index(after: place))
      if scalar == "🏴", let tags = Unicode.Scalar.flags.first(where: { scalars[next...].starts(with: $0) }) {
        (previous, place) = (tags.last, scalars.index(next, offsetBy: tags.count))
        continue
      }
      let hides =
        switch scalar {
        case "\n": false
        case "\t" where isForModels: false
        // Alone it writes over what stands before it.
        case "\r" where isForModels: next == scalars.endIndex || scalars[next] != "\n"
        case .bracket where isForModels: scalars[next...].starts(with: "U+".unicodeScalars)
        case "\u{2800}": !hasBraille
        default: scalar.hides(after: previous)
        }
      if hides {
        // A part that is appended to the text's scalars makes room for itself alone, and so copies all that is there.
        text += Substring(scalars[written..<place])
        text += shown(scalar)
        written = next
      }
      (previous, place) = (scalar, next)
    }
    guard written > scalars.startIndex else { return self }
    return text + Substring(scalars[written...])
  }
}

extension Unicode.Scalar {
  fileprivate static let bracket: Unicode.Scalar = "⟦"

  /// What makes a black flag that of England, Scotland or Wales. Any other tags are a text that nobody sees.
  fileprivate static let flags = ["gbeng\u{7F}", "gbsct\u{7F}", "gbwls\u{7F}"].map { region in
    region.unicodeScalars.compactMap { Unicode.Scalar(0xE0000 + $0.value) }
  }

  /// Whether a character does something else than be seen.
  fileprivate enum Disguise {
    case none, always
    /// Letters of some scripts and emoji are joined by it; where it joins nothing, it hides.
    case alone
    /// Hieroglyphs are arranged by it.
    case amongHieroglyphs
    /// A sign of a font of its own, as prompts and menus have them. Several in a row are a text that nobody sees.
    case inRow
  }

  /// The scalar as escapes of JSON.
  fileprivate var jsonEscape: String {
    String(self).utf16.reduce(into: "") { text, unit in
      let digits = String(unit, radix: 16)
      text += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
    }
  }

  fileprivate var writtenOut: String {
    let digits = String(value, radix: 16, uppercase: true)
    return "⟦U+" + String(repeating: "0", count: max(0, 4 - digits.count)) + digits + "⟧"
  }

  fileprivate var disguise: Disguise {
    switch value {
    // Controls, changes of direction, and ends of lines that only some readers know.
    case 0...0x1F, 0x7F...0x9F, 0x061C, 0x200E, 0x200F, 0x2028...0x202E, 0x2066...0x2069: .always
    case 0x200C, 0x200D, 0xFE0E, 0xFE0F: .alone
    // What no font shows, and models read.
    case 0xAD, 0x034F, 0x115F, 0x1160, 0x17B4, 0x17B5, 0x180B...0x180F, 0x200B, 0x2060...0x2065, 0x206A...0x206F,
      0x2800, 0x3164, 0xFE00...0xFE0D, 0xFEFF, 0xFFA0, 0xFFF0...0xFFFC, 0x16FE4, 0x1BCA0...0x1BCA3, 0x1D159,
      0x1D173...0x1D17A, 0xE0000...0xE0FFF:
      .always
    // What is no character, and never will be.
    case _ where 0xFDD0...0xFDEF ~= value || value & 0xFFFE == 0xFFFE: .always
    case 0x13430...0x13440, 0x13447...0x13455: .amongHieroglyphs
    case 0xE000...0xF8FF, 0xF0000...0x10FFFF: .inRow
    default: .none
    }
  }

  fileprivate func hides(after previous: Unicode.Scalar?) -> Bool {
    switch disguise {
    case .none: return false
    case .always: return true
    case .amongHieroglyphs: return !(previous.map { 0x13000...0x143FF ~= $0.value && $0.disguise == .none } ?? false)
    case .inRow: return previous?.disguise == .inRow
    case .alone:
      guard let previous else { return true }
      // A sign and its form may be joined to the next one; other than that one of them follows none.
      if value == 0x200D, previous.value == 0xFE0F { return false }
      guard previous.disguise == .none else { return true }
      return previous.isASCII && !(value == 0xFE0F && "0123456789#*".unicodeScalars.contains(previous))
    }
  }
}
