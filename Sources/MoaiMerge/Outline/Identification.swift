/// Finds the parts of the base in one side's outline.
///
/// It identifies a part by a unique name, then by equal content, and only then by a guess. It looks among the part's
/// siblings first, and then in the whole text.
struct Identification {
  private let base: Outline
  private let side: Outline
  private let words: OutlineWords
  /// For each part of the base, its index in the side.
  private(set) var inSide: [Int?]
  /// For each part of the side, its index in the base.
  private(set) var inBase: [Int?]
  /// The parts of the base whose children are not all identified.
  private var unfinished: [Int] = []

  /// Identifies the parts that need no guess.
  init(of base: Outline, in side: Outline, words: OutlineWords) {
    self.base = base
    self.side = side
    self.words = words
    inSide = base.parts.map { _ in nil }
    inBase = side.parts.map { _ in nil }
    pair(0, 0)
    guard !unfinished.isEmpty else { return }
    pairMoved(by: \.content) { $0.kind != .entry || $1 }
    pairMoved(by: \.name) { part, _ in part.kind == .heading || part.kind == .item || part.kind == .row }
  }

  /// Pairs the remaining siblings by their likeness.
  ///
  /// A wrong guess matters only for a part that the other side has touched, so only such a part needs a sure one.
  mutating func guess(beside other: Identification) {
    while let parent = unfinished.popLast(), let own = inSide[parent] {
      let gone = base.children(of: parent).filter { inSide[$0] == nil }
      let added = side.children(of: own).filter { inBase[$0] == nil }
      for kind in Outline.Part.Kind.allCases where !gone.isEmpty && !added.isEmpty {
        let old = gone.filter { base.parts[$0].kind == kind }
        let new = added.filter { side.parts[$0].kind == kind }
        guard !old.isEmpty, !new.isEmpty else { continue }
        let likeness = words.likeness(of: old, to: new, in: side)
        for (index, part) in old.enumerated() {
          guard kind != .entry || base.hasChildren(part), let match = likeness.match(of: index), !match.isTied,
            match.strength >= (kind != .entry && other.keepsUntouched(part) ? .half : .sure),
            inBase[new[match.new]] == nil
          else { continue }
          pair(part, new[match.new])
        }
      }
    }
  }

  private func keepsUntouched(_ part: Int) -> Bool {
    guard let own = inSide[part] else { return false }
    return side.parts[own].content == base.parts[part].content
      && inBase[side.parts[own].parent] == base.parts[part].parent
  }

  private mutating func pair(_ old: Int, _ new: Int) {
    inSide[old] = new
    inBase[new] = old
    guard !base.parts[old].isBlock, base.hasChildren(old) else { return }
    let gone = base.children(of: old).filter { inSide[$0] == nil }
    let added = side.children(of: new).filter { inBase[$0] == nil }
    if gone.count == added.count,
      base.parts[old].content == side.parts[new].content
        || gone.count == 1 && base.parts[old].kind == .entry && base.parts[gone[0]].isBlock
          && side.parts[added[0]].isBlock
    {
      for (old, new) in zip(gone, added) { pair(old, new) }
      return
    }
    pairUnique(gone, added, by: \.name)
    pairEqual(gone.filter { inSide[$0] == nil }, added.filter { inBase[$0] == nil })
    if gone.contains(where: { inSide[$0] == nil }) { unfinished.append(old) }
  }

  /// Pairs the parts whose key occurs once in each list.
  private mutating func pairUnique(
    _ old: some Sequence<Int>, _ new: some Sequence<Int>, by key: (Outline.Part) -> Digest,
    if isAllowed: (Int) -> Bool = { _ in true }
  ) {
    var numbering = Numbering()
    // By key, the only part that has it, or -1 if there are several.
    var found: [(old: Int?, new: Int?)] = []
    for part in old {
      let number = numbering.number(of: key(base.parts[part]))
      if number == found.count { found.append((part, nil)) } else { found[number].old = -1 }
    }
    for part in new {
      let number = numbering.number(of: key(side.parts[part]))
      if number < found.count { found[number].new = found[number].new == nil ? part : -1 }
    }
    for case (let old?, let new?) in found where old >= 0 && new >= 0 {
      if inSide[old] == nil, inBase[new] == nil, isAllowed(old) { pair(old, new) }
    }
  }

  /// Pairs repeated siblings by equal content, in their order as far as possible.
  private mutating func pairEqual(_ old: [Int], _ new: [Int]) {
    guard !old.isEmpty, !new.isEmpty else { return }
    let hunks = words.budget.diff.hunks(
      from: old.map { base.parts[$0].content }, to: new.map { side.parts[$0].content })
    var done = 0
    for hunk in hunks + [Hunk(old: old.count..<old.count, new: new.count..<new.count)] {
      let growth = hunk.new.lowerBound - hunk.old.lowerBound
      for index in done..<hunk.old.lowerBound { pair(old[index], new[index + growth]) }
      done = hunk.old.upperBound
    }
    pairUnique(old.filter { inSide[$0] == nil }, new.filter { inBase[$0] == nil }, by: \.content)
  }

  /// Pairs parts below different parents, if their key is unique in the whole text.
  private mutating func pairMoved(
    by key: (Outline.Part) -> Digest, if canMove: (Outline.Part, _ hasChildren: Bool) -> Bool
  ) {
    func candidates(_ outline: Outline) -> [Int] {
      outline.parts.indices.dropFirst().filter { !outline.parts[outline.parts[$0].parent].isBlock }
    }
    pairUnique(candidates(base), candidates(side), by: key) { [base] in
      let part = base.parts[$0]
      let isValue = part.kind == .verbatim && base.parts[part.parent].kind == .entry
      return part.hasWord && !isValue && canMove(part, base.hasChildren($0))
    }
  }
}
