package import MoaiCRDT

/// Finds the words that differ between two texts (`docs/internals/CopyProtocol.md`, "Comparing texts").
package struct TextDiff {
  struct Change {
    let splice: TextSplice
    /// Whether its range may also hold text that is unchanged, or that has moved elsewhere.
    var isCoarse = false
  }

  /// The most steps of one text. Each is moved past each pending edit of a copy.
  private static let stepLimit = 1_000
  /// The most bytes that one instance splits into lines and tokens. Further changes are coarse.
  private static let byteLimit = 16 << 20

  var sequences = SequenceDiff()
  private var room = TextDiff.byteLimit

  package init() {}

  /// The splices in ascending order. Their offsets refer to the old text.
  ///
  /// - Parameter takesWords: see ``TextSplice/init(from:to:takesWords:)``.
  package mutating func splices(from old: UTF8String, to new: UTF8String, takesWords: Bool) -> [TextSplice] {
    let found = changes(from: old, to: new, takesWords: takesWords)
    return found.count <= Self.stepLimit ? found.map(\.splice) : [TextSplice(from: old, to: new, keeping: .lines)]
  }

  mutating func changes(from old: UTF8String, to new: UTF8String, takesWords: Bool) -> [Change] {
    guard old != new else { return [] }
    let smallest = TextSplice(from: old, to: new)
    if smallest.offset == min(old.count, new.count) { return [Change(splice: smallest)] }
    return gaps(in: TextSplice(from: old, to: new, keeping: .lines)).flatMap { gap in
      guard !gap.isCoarse, gap.splice.replaces else { return [gap] }
      let found = changedTokens(in: gap.splice)
      return takesWords ? TextDiff.takingWords(found, in: old) : found
    }
  }

  /// The ranges between the unchanged unique lines. Blank and repeated lines would pair unrelated paragraphs.
  private mutating func gaps(in whole: TextSplice) -> [Change] {
    guard whole.replaces, whole.old.lineCount + whole.new.lineCount > 2 else { return [Change(splice: whole)] }
    guard spend(on: whole, weight: 1) else { return [Change(splice: whole, isCoarse: true)] }
    let old = whole.old.lines
    let new = whole.new.lines
    let oldPlaces = old.uniquePlaces
    let newPlaces = new.uniquePlaces
    let partners = old.map { oldPlaces[$0] == nil ? nil : newPlaces[$0] }
    let unique = old.indices.compactMap { index in partners[index].map { (old: index, new: $0) } }
    var gaps: [Change] = []
    var next = (old: 0, new: 0)
    var offset = whole.offset
    for anchor in unique.map(\.new).longestAscendingRun().map({ unique[$0] }) + [(old: old.count, new: new.count)] {
      let before = UTF8String(joining: old[next.old..<anchor.old])
      let after = UTF8String(joining: new[next.new..<anchor.new])
      if before != after {
        let splice = TextSplice(from: before, to: after, keeping: .lines).shifted(by: offset)
        gaps.append(Change(splice: splice, isCoarse: partners[next.old..<anchor.old].contains { $0 != nil }))
      }
      offset += before.count + (anchor.old < old.count ? old[anchor.old].count : 0)
      next = (anchor.old + 1, anchor.new + 1)
    }
    return gaps
  }

  private mutating func changedTokens(in gap: TextSplice) -> [Change] {
    let whole = TextSplice(from: gap.old, to: gap.new, keeping: .tokens).shifted(by: gap.offset)
    guard whole.replaces else { return [Change(splice: whole)] }
    guard spend(on: whole, weight: 4) else { return [Change(splice: whole, isCoarse: true)] }
    let old = whole.old.tokens
    let new = whole.new.tokens
    var offset = whole.offset
    var done = 0
    return sequences.hunks(from: old, to: new).map { hunk in
      offset += old[done..<hunk.old.lowerBound].reduce(0) { $0 + $1.count }
      done = hunk.old.lowerBound
      let splice = TextSplice(from: UTF8String(joining: old[hunk.old]), to: UTF8String(joining: new[hunk.new]))
      return Change(splice: splice.shifted(by: offset), isCoarse: hunk.isCoarse)
    }
  }

  /// Widens each replacement to whole words, and joins the changes that then overlap.
  private static func takingWords(_ changes: [Change], in text: UTF8String) -> [Change] {
    text.withBytes { bytes in
      var groups: [(range: Range<Int>, members: [Change])] = []
      for change in changes {
        var group = (range: change.splice.range, members: [change])
        // A change inside the last group needs no search, which keeps the cost linear in a long word.
        if change.splice.replaces, group.range.upperBound >= groups.last?.range.upperBound ?? 0 {
          group.range = bytes.words(around: group.range)
        }
        while let last = groups.last, group.range.lowerBound < last.range.upperBound {
          let start = min(last.range.lowerBound, group.range.lowerBound)
          var members = groups.removeLast().members
          members += group.members
          group = (start..<max(last.range.upperBound, group.range.upperBound), members)
        }
        groups.append(group)
      }
      return groups.map { range, members in
        let old = UTF8String(bytes: bytes.part(range))
        let new = members.map { $0.splice.shifted(by: -range.lowerBound) }.applied(to: old) ?? old
        return Change(
          splice: TextSplice(offset: range.lowerBound, old: old, new: new),
          isCoarse: members.contains(where: \.isCoarse))
      }
    }
  }

  private mutating func spend(on splice: TextSplice, weight: Int) -> Bool {
    let cost = weight * (splice.old.count + splice.new.count)
    guard cost <= room else { return false }
    room -= cost
    return true
  }
}

extension TextSplice {
  enum Unit {
    case lines, tokens

    fileprivate func starts(at offset: Int, in text: Bytes) -> Bool {
      guard offset > 0 else { return true }
      if self == .lines { return text[offset - 1] == UTF8String.lineFeed }
      guard offset < text.count else { return true }
      return text.isScalarBoundary(offset) && !(text[offset - 1].isASCIIWordByte && text[offset].isASCIIWordByte)
    }
  }

  /// The smallest splice that turns one text into another, and cuts no unit in two.
  init(from old: UTF8String, to new: UTF8String, keeping unit: Unit) {
    self = old.withBytes { old in
      new.withBytes { new in
        var head = old.sharedEnds(with: new).head
        while !unit.starts(at: head, in: old) || !unit.starts(at: head, in: new) { head -= 1 }
        var tail = old.sharedTail(with: new, atMost: min(old.count, new.count) - head)
        while tail > 0, !unit.starts(at: old.count - tail, in: old) || !unit.starts(at: new.count - tail, in: new) {
          tail -= 1
        }
        return TextSplice(
          offset: head, old: UTF8String(bytes: old.part(head..<old.count - tail)),
          new: UTF8String(bytes: new.part(head..<new.count - tail)))
      }
    }
  }
}

extension [UTF8String] {
  /// The index of each line that occurs once, and is not blank.
  fileprivate var uniquePlaces: [UTF8String: Int] {
    let places = enumerated().lazy.filter { !$1.string.utf8.allSatisfy(\.isSpace) }.map { ($1, Int?.some($0)) }
    return Dictionary(places) { _, _ in nil }.compactMapValues { $0 }
  }
}

extension UTF8String {
  /// Runs of ASCII letters and digits, and each other Unicode scalar.
  package var tokens: [UTF8String] {
    withBytes { bytes in
      var tokens: [UTF8String] = []
      var start = 0
      for end in bytes.indices.shifted(by: 1) where TextSplice.Unit.tokens.starts(at: end, in: bytes) {
        tokens.append(UTF8String(bytes: bytes.part(start..<end)))
        start = end
      }
      return tokens
    }
  }
}

extension UInt8 {
  fileprivate var isASCIIWordByte: Bool { self < 0x80 && isWordByte }
}
