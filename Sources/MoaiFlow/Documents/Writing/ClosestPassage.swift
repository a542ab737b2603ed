import MoaiCRDT

/// The part of a text that shares the most words with a missing one. It is probably what another agent made of that.
struct ClosestPassage {
  /// The words by which the passage may exceed the missing text.
  private static let extraWords = 6
  private static let shortBytes = 400

  /// The lines that have the passage, from 0.
  let lines: Range<Int>
  let text: UTF8String

  /// Nil if no word is shared, unless the text is one short line.
  init?(to wanted: UTF8String, in whole: UTF8String) {
    let wantedWords = wanted.words
    let known = Set(wantedWords.map(ClosestPassage.bare))
    func score(_ words: [UTF8String]) -> Int {
      Set(words.map(ClosestPassage.bare)).intersection(known).reduce(0) { $0 + $1.count }
    }
    let all = whole.lines
    guard
      let best = ClosestPassage.window(of: wanted.lineCount, in: all.map { score($0.words) })
        ?? (all.count == 1 && whole.count <= ClosestPassage.shortBytes ? 0..<1 : nil)
    else { return nil }
    lines = best
    let words = UTF8String(joining: all[best]).words
    guard words.count > 2 * (wantedWords.count + ClosestPassage.extraWords),
      let phrase = ClosestPassage.window(of: wantedWords.count, in: words.map { score([$0]) })
    else {
      text = UTF8String(joining: words)
      return
    }
    let margin = ClosestPassage.extraWords / 2
    text = UTF8String(
      joining: words[(phrase.lowerBound - margin..<phrase.upperBound + margin).clamped(to: words.indices)])
  }

  private static func bare(_ word: UTF8String) -> UTF8String {
    UTF8String(bytes: word.string.utf8.filter { !$0.isSpace })
  }

  /// The first run of scores with the highest sum. Nil if that is 0.
  private static func window(of length: Int, in scores: [Int]) -> Range<Int>? {
    let length = min(length, scores.count)
    var score = scores.prefix(length).reduce(0, +)
    var best = (score: score, start: 0)
    for end in length..<scores.count {
      score += scores[end] - scores[end - length]
      if score > best.score { best = (score, end - length + 1) }
    }
    return best.score == 0 ? nil : best.start..<best.start + length
  }
}
