// A reworded part looks like a removal and an addition. That reading is harmless unless the other side has touched the
// same part. Only then does the check look for the part's likeness, and whatever rests on that guess is reported.
extension PartCensus {
  /// How many levels of rewritten parts inside one another are followed.
  private static let roundLimit = 4
  /// Beyond this many missing parts, a search leaves out those that only miss their parent.
  private static let fullSearchLimit = 256

  /// Identifies contested parts with their rewrites. Returns false if that exceeded the budget.
  mutating func findRewrites(using words: OutlineWords) -> Bool {
    var tried: Set<Int> = []
    for round in 1...PartCensus.roundLimit {
      var contested = contestedParts().filter { !tried.contains($0) }
      // The identities below a rewritten parent change, so parents come first.
      let waiting = round == PartCensus.roundLimit ? [] : Set(contested)
      contested.removeAll { waiting.contains(parent(of: $0, in: .base)) }
      guard !contested.isEmpty else { return true }
      tried.formUnion(contested)
      var found: [Int: Int] = [:]
      let blended = Set(search(contested, in: .result, using: words, into: &found) { _, _ in .faint })
      for side in Version.sides {
        search(contested, in: side, using: words, into: &found) { part, rewrite in
          blended.contains(part) ? .faint : neededStrength(for: part, rewrittenAs: rewrite, in: side)
        }
      }
      for side in Version.sides { addConversions(of: contested, in: side, using: words, to: &found) }
      addMovedRewrites(to: &found)
      // If both sides added the same parts, none of them can be a rewrite that the other side removed.
      if words.budget.likeness <= 0 { return !hasOneSidedAddition }
      guard !found.isEmpty else { continue }
      identify(found)
      // If a side has put a rewrite below another rewrite, its identity has just changed. The next round finds it again.
      let unmatched = Set(found.values.filter { identity in !Version.sides.contains { isRewritten(identity, in: $0) } })
      tried.subtract(contested.filter { unmatched.contains(identity(of: $0, in: .base)) })
    }
    return true
  }

  /// Whether a version has an identity only through a rewrite.
  func isRewritten(_ identity: Int, in version: Version) -> Bool {
    first(identity, in: version).map(rewrittenParts[version.rawValue].contains) ?? false
  }

  /// Among the parts that both sides lack, finds those that `side` has converted, such as a line to a list item.
  private func addConversions(
    of contested: [Int], in side: Version, using words: OutlineWords, to found: inout [Int: Int]
  ) {
    let kinds: [Outline.Part.Kind] = [.heading, .item, .row, .line]
    let rewritten = Set(found.filter { count($0.key, in: side) > 0 }.values)
    let old = contested.filter { part in
      let own = identity(of: part, in: .base)
      return kinds.contains(self[.base].parts[part].kind) && !rewritten.contains(own)
        && Version.sides.allSatisfy { count(own, in: $0) == 0 }
    }
    guard !old.isEmpty else { return }
    let new = newParts(in: side).filter { part in
      let own = identity(of: part, in: side)
      // The same conversion on both sides matters only if the result has it twice.
      return kinds.contains(self[side].parts[part].kind)
        && (count(own, in: side.other) == 0 || count(own, in: .result) > count(own, in: side))
    }
    addEqualLines(of: old, among: new, in: side, to: &found)
    guard !new.isEmpty, Set(old.map { self[.base].parts[$0].kind } + new.map { self[side].parts[$0].kind }).count > 1
    else { return }
    let likeness = words.likeness(of: old, to: new, in: self[side], includesChildren: false)
    for (index, part) in old.enumerated() {
      guard let match = likeness.match(of: index), match.strength == .sure, likeness.mostlyOverlap(index, match.new),
        self[side].parts[new[match.new]].kind != self[.base].parts[part].kind,
        case let rewrite = identity(of: new[match.new], in: side), found[rewrite] == nil
      else { continue }
      found[rewrite] = identity(of: part, in: .base)
    }
  }

  /// Matches the parts whose line is unchanged, but has another meaning at its new place, as inside a fenced block.
  private func addEqualLines(of old: [Int], among new: [Int], in side: Version, to found: inout [Int: Int]) {
    func line(of part: Int, in version: Version) -> Int { self[version].lines[self[version].parts[part].line] }
    let newByLine = Dictionary(grouping: new) { line(of: $0, in: side) }
    for part in old where isUnique(part) && self[.base].parts[part].hasWord {
      guard let equal = newByLine[line(of: part, in: .base)], equal.count == 1,
        case let rewrite = identity(of: equal[0], in: side), found[rewrite] == nil
      else { continue }
      found[rewrite] = identity(of: part, in: .base)
    }
  }

  /// A side's rewrite has another identity in the result if it has followed a move. This finds it by its name.
  private func addMovedRewrites(to found: inout [Int: Int]) {
    var originals: [Digest: Int] = [:]
    for (rewrite, original) in found where count(rewrite, in: .result) == 0 && count(original, in: .result) == 0 {
      for side in Version.sides {
        guard let name = first(rewrite, in: side).map({ self[side].parts[$0].name }) else { continue }
        originals[name] = min(original, originals[name] ?? .max)
      }
    }
    for part in originals.isEmpty ? [] : unknownParts() where found[identity(of: part, in: .result)] == nil {
      found[identity(of: part, in: .result)] = originals.removeValue(forKey: self[.result].parts[part].name)
    }
  }

  private var hasOneSidedAddition: Bool {
    (0..<identityCount).contains { count($0, in: .base) == 0 && count($0, in: .stored) != count($0, in: .written) }
  }

  /// The parts of the base that one side lacks, and that the other side lacks too, or has changed or moved.
  private func contestedParts() -> [Int] {
    let parts = self[.base].parts
    return parts.indices.filter { part in
      let own = identity(of: part, in: .base)
      guard count(own, in: .stored) == 0 || count(own, in: .written) == 0, count(own, in: .base) == 1,
        !parts[part].isBlock
      else { return false }
      let keeper: Version = count(own, in: .stored) == 0 ? .written : .stored
      let parent = parentIdentity(of: part, in: .base)
      // A key or a repeated line that went away with its parent is not the same as an equal one elsewhere.
      guard isUnique(part) || count(parent, in: keeper.other) > 0 else { return false }
      guard let kept = first(own, in: keeper) else { return true }
      return self[keeper].parts[kept].content != parts[part].content || parentIdentity(of: kept, in: keeper) != parent
    }
  }

  private func neededStrength(for part: Int, rewrittenAs rewrite: Int, in side: Version) -> Likeness.Strength {
    let old = self[.base].parts[part]
    if count(identity(of: rewrite, in: side), in: side.other) > 0 { return .half }
    if old.kind == .entry || self[.base].hasChildren(part) && !isIdentifiedByContent(part) { return .sure }
    return count(identity(of: part, in: .base), in: side.other) == 0 ? .most : .half
  }

  /// Adds the rewrites in one version to `found`, and returns the parts of the base that have one.
  @discardableResult
  private func search(
    _ contested: [Int], in version: Version, using words: OutlineWords, into found: inout [Int: Int],
    needed: (_ part: Int, _ rewrite: Int) -> Likeness.Strength
  ) -> [Int] {
    let base = self[.base].parts
    let isGone = { count(identity(of: $0, in: .base), in: version) == 0 }
    let wanted = Set(contested.filter(isGone))
    var added = wanted.isEmpty ? [] : version == .result ? unwrittenParts() : newParts(in: version)
    guard !added.isEmpty else { return [] }
    var gone = base.indices.filter(isGone)
    // One edit gives a new identity to all repeated lines of a long block. They return once the block is identified.
    if gone.count > PartCensus.fullSearchLimit {
      gone.removeAll { !wanted.contains($0) && !isUnique($0) && isGone(parent(of: $0, in: .base)) }
      added.removeAll { hasOldName($0, in: version) && isNew(parent(of: $0, in: version), in: version) }
    }
    var rewritten: [Int] = []
    for kind in Outline.Part.Kind.allCases where wanted.contains(where: { base[$0].kind == kind }) {
      let old = gone.filter { base[$0].kind == kind }
      let new = added.filter { self[version].parts[$0].kind == kind }
      guard !new.isEmpty else { continue }
      let likeness = words.likeness(of: old, to: new, in: self[version])
      for (index, part) in old.enumerated() where wanted.contains(part) {
        guard let match = likeness.match(of: index), match.strength >= needed(part, new[match.new]),
          case let rewrite = identity(of: new[match.new], in: version), found[rewrite] == nil
        else { continue }
        found[rewrite] = identity(of: part, in: .base)
        rewritten.append(part)
      }
    }
    return rewritten
  }

  private func newParts(in version: Version) -> [Int] { self[version].parts.indices.filter { isNew($0, in: version) } }

  /// The parts of the result whose identity no other version has.
  private func unknownParts() -> [Int] {
    newParts(in: .result).filter { part in
      Version.sides.allSatisfy { count(identity(of: part, in: .result), in: $0) == 0 }
    }
  }

  /// The parts of the result that no author wrote, wherever they are.
  private func unwrittenParts() -> [Int] {
    let unknown = unknownParts()
    guard !unknown.isEmpty else { return [] }
    let written = Set(Version.sides.flatMap { side in newParts(in: side).map { self[side].parts[$0].content } })
    return unknown.filter { !written.contains(self[.result].parts[$0].content) }
  }
}
