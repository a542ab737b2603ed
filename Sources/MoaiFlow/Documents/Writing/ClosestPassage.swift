import MoaiCRDT

/// The part of a text that shares the most words with a missing one. It is probably what another agent made of that.
struct ClosestPassage {
  /// The words by which the passage may exceed the missing text.
  private static let extraWords = 6
  private static let shortBytes = 400

  /// The lines that have the passage, from 0.
  let lines: Range<Int>
  let text: UTF8String

  /// Nil if no passage has half of the missing text, because a wrong passage would blame the wrong author.
  ///
  /// - Parameter orShortText: whether a text of one short line is the passage in that case.
  init?(to wanted: UTF8String, in whole: UTF8String, orShortText: Bool) {
    let wantedWords = wanted.words.map(ClosestPassage.bare)
    let known = Set(wantedWords)
    let all = whole.lines
    let lineWords = all.map(\.words)
    let words = lineWords.enumerated().flatMap { line, words in words.map { (line: line, text: $0) } }
    let best = ClosestPassage.window(
      of: wantedWords.count, in: words.map { ClosestPassage.bare($0.text) }, sharing: known)
    guard best.score > 0, 2 * best.score >= known.reduce(0, { $0 + $1.count }) else {
      guard orShortText, all.count == 1, whole.count <= ClosestPassage.shortBytes else { return nil }
      lines = 0..<1
      text = whole
      return
    }
    let shared = best.range.filter { known.contains(ClosestPassage.bare(words[$0].text)) }
    let first = shared[0]
    let last = shared[shared.count - 1]
    let touched = words[first].line..<words[last].line + 1
    lines = touched
    guard lineWords[touched].joined().count > 2 * (wantedWords.count + ClosestPassage.extraWords) else {
      text = UTF8String(joining: all[touched])
      return
    }
    let margin = ClosestPassage.extraWords / 2
    let phrase = words[(first - margin..<last + 1 + margin).clamped(to: words.indices)]
    text = UTF8String(joining: phrase.filter { touched.contains($0.line) }.map(\.text))
  }

  /// A word without white space and the punctuation of a sentence.
  private static func bare(_ word: UTF8String) -> UTF8String {
    UTF8String(bytes: word.string.utf8.filter { !$0.isSpace && !".,;:".utf8.contains($0) })
  }

  /// The first run of words with the most bytes of distinct known words.
  private static func window(of length: Int, in words: [UTF8String], sharing known: Set<UTF8String>) -> (
    range: Range<Int>, score: Int
  ) {
    var counts: [UTF8String: Int] = [:]
    var score = 0
    var best = (range: 0..<0, score: 0)
    for (index, word) in words.enumerated() {
      if known.contains(word) {
        counts[word, default: 0] += 1
        if counts[word] == 1 { score += word.count }
      }
      if index >= length, case let leaving = words[index - length], known.contains(leaving) {
        counts[leaving, default: 0] -= 1
        if counts[leaving] == 0 { score -= leaving.count }
      }
      if score > best.score { best = (max(0, index + 1 - length)..<index + 1, score) }
    }
    return best
  }
}
