/// The words of a search. A record matches if it contains all of them, ignoring case.
struct TextQuery: Sendable {
  static let byteLimit = 200
  /// The bytes of an excerpt before and after the start of the match.
  private static let context = (before: 40, after: 120)

  private let words: [[UInt8]]

  /// Nil if the text has no word or is too long.
  init?(_ text: String) {
    words = text.split(whereSeparator: \.isWhitespace).map { Array($0.lowercased().utf8) }
    guard !words.isEmpty, text.utf8.count <= TextQuery.byteLimit else { return nil }
  }

  /// The text around the first word, on one line. Nil if the texts together lack a word.
  func excerpt(in texts: [String]) -> String? {
    let lowercased = texts.map { Array($0.lowercased().utf8) }
    func find(_ word: [UInt8]) -> (text: Int, offset: Int)? {
      for (text, bytes) in lowercased.enumerated() where bytes.count >= word.count {
        for offset in 0...bytes.count - word.count where bytes[offset] == word[0] {
          if bytes[offset...].starts(with: word) { return (text, offset) }
        }
      }
      return nil
    }
    guard let (text, offset) = find(words[0]), words.dropFirst().allSatisfy({ find($0) != nil }) else { return nil }
    // Lowercasing changes the length of a few characters, and then the offset is only valid in the lowercased text.
    let bytes = texts[text].utf8.count == lowercased[text].count ? Array(texts[text].utf8) : lowercased[text]
    var (start, end) = (max(0, offset - Self.context.before), min(bytes.count, offset + Self.context.after))
    while start > 0, UTF8.isContinuation(bytes[start]) { start -= 1 }
    while end < bytes.count, UTF8.isContinuation(bytes[end]) { end += 1 }
    let line = String(decoding: bytes[start..<end], as: UTF8.self).split(whereSeparator: \.isWhitespace)
    return (start > 0 ? "…" : "") + line.joined(separator: " ") + (end < bytes.count ? "…" : "")
  }
}
