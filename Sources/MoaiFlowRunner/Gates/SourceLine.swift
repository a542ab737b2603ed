import Foundation

/// A line of code in any common language, without its indentation and its comment.
struct SourceLine {
  /// Longer lines are usually generated, and only their beginning is read.
  private static let lengthLimit = 300

  let text: String
  /// The identifiers and keywords.
  let words: [String]

  private init(_ text: String) {
    self.text = text
    words = text.utf8.split { isalnum(Int32($0)) == 0 && $0 != UInt8(ascii: "_") && $0 < 0x80 }
      .map { String(decoding: $0, as: UTF8.self) }
  }

  /// The lines that are not comments or docstrings, so that a test that is commented out counts as removed.
  static func code(in source: some Collection<UInt8>, isPython: Bool) -> [SourceLine] {
    var lines: [SourceLine] = []
    var closer: String?
    for bytes in source.split(separator: UInt8(ascii: "\n")) {
      let text = String(decoding: bytes.drop { $0 <= 0x20 }.prefix(lengthLimit), as: UTF8.self)
      if let awaited = closer {
        if strstr(text, awaited) != nil { closer = nil }
        continue
      }
      if text.hasPrefix("/*") {
        closer = strstr(text, "*/") == nil ? "*/" : nil
        continue
      }
      let isDirective = !isPython && ["#[", "#expect", "#require"].contains(where: text.hasPrefix)
      guard isDirective || !["#", "//", "--"].contains(where: text.hasPrefix) else { continue }
      if isPython {
        closer = ["\"\"\"", "'''"].first { strstr(text, $0) != nil && text.ranges(of: $0).count % 2 == 1 }
      }
      let comment = isPython ? " # " : " // "
      lines.append(SourceLine(strstr(text, comment) == nil ? text : text.components(separatedBy: comment)[0]))
    }
    return lines
  }

  func contains(_ part: String) -> Bool { strstr(text, part) != nil }

  /// Such as `@Test`, `#[test]` or `[Fact]`.
  var isAttribute: Bool {
    text.hasPrefix("@") || text.hasPrefix("#[") || text.hasPrefix("[") && text.dropFirst().first?.isUppercase == true
  }

  /// Such as `it(`, `it.each(` or `it "`.
  func isCall(of name: String) -> Bool {
    text.hasPrefix(name)
      && ["(", " \"", " '", ".each", ".skip", ".only", ".concurrent"].contains(
        where: text.dropFirst(name.count).hasPrefix)
  }

  var firstString: String? {
    let rest = text.drop { !"\"'`".contains($0) }
    return rest.first.map { quote in String(rest.dropFirst().prefix { $0 != quote }) }
  }
}
