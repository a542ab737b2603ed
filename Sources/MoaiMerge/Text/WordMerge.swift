package import MoaiCRDT

/// Merges a line, or the lines of a paragraph, by words. Changes collide if they overlap or touch.
struct WordMerge {
  enum Piece {
    case text([UInt8])
    case collision(Sides<[UInt8]>)
  }

  /// A collision takes in the changes of its sentence that are at most this many words away. They belong to one phrase.
  private static let phraseGap = 2

  private(set) var pieces: [Piece] = []
  /// Whether a side has kept less than half of the words. Its remaining words are then a coincidence.
  let isRewrite: Bool
  /// The number of places that a side has changed. A collision counts as one.
  private(set) var changeCount = 0

  var hasCollision: Bool { pieces.contains { if case .collision = $0 { true } else { false } } }

  init(_ texts: Sides<[UInt8]>, refusesSameChange: Bool, budget: MergeBudget) {
    let starts = texts.map(WordMerge.wordStarts)
    let words = texts.map(with: starts) { text, starts in
      text.withUnsafeBufferPointer { text in zip(starts, starts.dropFirst()).map { Digest(text.part($0..<$1)) } }
    }
    let hunks = [words.stored, words.written].map { budget.diff.hunks(from: words.base, to: $0) }
    isRewrite = hunks.contains { 2 * $0.reduce(0) { $0 + $1.old.count } > words.base.count }
    func text(of ranges: Sides<Range<Int>>) -> Sides<[UInt8]> {
      let bytes = starts.map(with: ranges) { $0[$1.lowerBound]..<$0[$1.upperBound] }
      return texts.map(with: bytes) { Array($0[$1]) }
    }
    func collides(_ ranges: Sides<Range<Int>>) -> Bool {
      let parts = words.map(with: ranges) { $0[$1] }
      return parts.diverge || refusesSameChange && parts.stored == parts.written
    }
    var phrases: [(ranges: Sides<Range<Int>>, collides: Bool)] = []
    for ranges in WordMerge.touchingGroups(stored: hunks[0], written: hunks[1]) {
      var phrase = (ranges: ranges, collides: collides(ranges))
      while let last = phrases.last, last.collides || phrase.collides,
        phrase.ranges.base.lowerBound - last.ranges.base.upperBound <= WordMerge.phraseGap,
        !(max(0, last.ranges.base.upperBound - 1)..<phrase.ranges.base.lowerBound).contains(where: {
          WordMerge.endsSentence(texts.base[starts.base[$0]..<starts.base[$0 + 1]])
        })
      {
        phrase = (phrases.removeLast().ranges.map(with: phrase.ranges) { $0.lowerBound..<$1.upperBound }, true)
      }
      phrases.append(phrase)
    }
    var done = 0
    for phrase in phrases {
      pieces.append(.text(Array(texts.base[starts.base[done]..<starts.base[phrase.ranges.base.lowerBound]])))
      pieces.append(phrase.collides ? .collision(text(of: phrase.ranges)) : .text(text(of: phrase.ranges).changed))
      done = phrase.ranges.base.upperBound
    }
    pieces.append(.text(Array(texts.base[starts.base[done]...])))
    changeCount = phrases.count
  }

  /// The ranges of words in which both sides' hunks overlap or touch, and those of the remaining hunks.
  private static func touchingGroups(stored: [Hunk], written: [Hunk]) -> [Sides<Range<Int>>] {
    let edits = (stored.map { (MergeConflict.Side.stored, $0) } + written.map { (.written, $0) })
      .sorted { $0.1.old.lowerBound < $1.1.old.lowerBound }
    var groups: [Sides<Range<Int>>] = []
    var growth = Sides(repeating: 0)
    for (side, hunk) in edits {
      var group = growth.map(hunk.old.shifted)
      if let last = groups.last, hunk.old.lowerBound <= last.base.upperBound { group = groups.removeLast() }
      growth[side] += hunk.new.count - hunk.old.count
      let end = max(group.base.upperBound, hunk.old.upperBound)
      groups.append(group.map(with: growth) { $0.lowerBound..<end + $1 })
    }
    return groups
  }

  /// The offset of each word, and then the end. A word includes the white space that follows it.
  ///
  /// Chinese and Japanese have no spaces, so their clauses and punctuation marks count as words. So does the
  /// inside of a checkbox, because a tick is not part of the text after it.
  fileprivate static func wordStarts(_ text: [UInt8]) -> [Int] {
    var starts = [0]
    func isInBox(_ index: Int) -> Bool {
      index > 0 && index + 1 < text.count && text[index - 1] == UInt8(ascii: "[")
        && text[index + 1] == UInt8(ascii: "]")
        && " xX".utf8.contains(text[index])
    }
    for index in text.indices.dropFirst() {
      let startsWord = text[index - 1].isSpace || isWideMark(text, at: index) || isWideMark(text, at: index - 3)
      if startsWord && !text[index].isSpace || isInBox(index) || isInBox(index - 1) { starts.append(index) }
    }
    return text.isEmpty ? starts : starts + [text.count]
  }

  private static let wideMarks = ["、", "。", "，", "！", "？", "；"].map { Array($0.utf8) }

  private static func isWideMark(_ text: [UInt8], at index: Int) -> Bool {
    index >= 0 && text[index] >= 0xE3 && wideMarks.contains { text[index...].starts(with: $0) }
  }

  private static func endsSentence(_ word: ArraySlice<UInt8>) -> Bool {
    word.last { !$0.isSpace }.map(".!?".utf8.contains) == true || wideMarks.contains { word.starts(with: $0) }
  }
}

extension UTF8String {
  /// The words as the merge counts them, each with the white space that follows it.
  package var words: [UTF8String] {
    let bytes = Array(string.utf8)
    let starts = WordMerge.wordStarts(bytes)
    return zip(starts, starts.dropFirst()).map { UTF8String(bytes: bytes[$0..<$1]) }
  }
}
