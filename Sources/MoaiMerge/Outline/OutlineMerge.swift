/// Merges three outlines by the identities of their parts, so that an edit follows a part that has moved.
///
/// A *node* is a part of the result. It is a part of the base, or a part that one side has added. This type decides
/// which nodes there are and where they go, and ``OutlineWriter`` turns them into text.
struct OutlineMerge {
  /// A node that is in the result only if its side wins a conflict.
  struct Dispute {
    let conflict: Int
    let side: MergeConflict.Side
  }

  struct Conflict {
    let reason: MergeConflict.Reason
    /// The parts of the base that it is about.
    let base: [Int]
  }

  /// The changes are too entangled for conflicts that a settlement could decide one by one.
  struct Entangled: Error {}

  let outlines: Sides<Outline>
  let options: TextOptions
  private let stored: Identification
  private let written: Identification
  /// For each part of the base, the node that it goes below. Nil if it is removed.
  private var homes: [Int?]
  /// New nodes that go directly after a node which the other side has moved to another parent.
  private var followers: [Int: [Int]] = [:]
  private var followingNodes: Set<Int> = []
  /// For a stored node, the written part that adds the same section.
  var twins: [Int: Int] = [:]
  var disputes: [Int: Dispute] = [:]
  var conflicts: [Conflict] = []
  /// The stored parts that the written side has added, too.
  var duplicates: [Int] = []

  init(_ outlines: Sides<Outline>, words: OutlineWords, options: TextOptions) throws(Entangled) {
    self.outlines = outlines
    self.options = options
    let certain = [outlines.stored, outlines.written].map { Identification(of: outlines.base, in: $0, words: words) }
    var guessed = certain
    guessed[0].guess(beside: certain[1])
    guessed[1].guess(beside: certain[0])
    stored = guessed[0]
    written = guessed[1]
    homes = outlines.base.parts.map { _ in nil }
    for part in outlines.base.parts.indices.dropFirst() { try place(part) }
    for side in MergeConflict.Side.allCases {
      findFollowers(of: side)
      try findLostChanges(of: side)
    }
  }

  // MARK: Nodes

  func index(ofBase part: Int, in side: MergeConflict.Side) -> Int? {
    (side == .stored ? stored : written).inSide[part]
  }

  func baseIndex(of part: Int, in side: MergeConflict.Side) -> Int? {
    (side == .stored ? stored : written).inBase[part]
  }

  func node(of part: Int, in side: MergeConflict.Side) -> Int { baseIndex(of: part, in: side) ?? newNode(part, side) }

  func newNode(_ part: Int, _ side: MergeConflict.Side) -> Int {
    homes.count + (side == .stored ? 0 : outlines.stored.parts.count) + part
  }

  func isNew(_ node: Int) -> Bool { node >= homes.count }

  /// A node's part in each version that has it.
  func parts(of node: Int) -> Sides<Int?> {
    guard isNew(node) else { return Sides(base: node, stored: stored.inSide[node], written: written.inSide[node]) }
    let index = node - homes.count
    let count = outlines.stored.parts.count
    if index >= count { return Sides(base: nil, stored: nil, written: index - count) }
    return Sides(base: nil, stored: index, written: twins[node])
  }

  /// The children of a node, in their merged order.
  mutating func children(of node: Int) throws(Entangled) -> [Int] {
    let own = parts(of: node)
    var lists = Sides<[Int]>(repeating: [])
    lists.base = own.base.map { outlines.base.children(of: $0).filter { homes[$0] == node } } ?? []
    for side in MergeConflict.Side.allCases {
      guard let part = own[side] else { continue }
      lists[side] = outlines[side].children(of: part).compactMap { child in
        if disputes[newNode(child, side)] != nil { return newNode(child, side) }
        let found = self.node(of: child, in: side)
        return (isNew(found) ? !followingNodes.contains(found) : homes[found] == node) ? found : nil
      }
    }
    try reconcileAdditions(below: node, in: &lists)
    let order = try ordered(lists).flatMap { [$0] + (followers[$0] ?? []) }
    return order.filter { !isSection($0) } + order.filter(isSection)
  }

  /// A node's part in the stored side, or else in the written side.
  func part(of node: Int) -> Outline.Part {
    let own = parts(of: node)
    return own.stored.map { outlines.stored.parts[$0] } ?? outlines.written.parts[own.written ?? 0]
  }

  private func isSection(_ node: Int) -> Bool { part(of: node).isSection }

  private func ordered(_ lists: Sides<[Int]>) throws(Entangled) -> [Int] {
    if lists.base == lists.stored || lists.base == lists.written { return lists.changed }
    var nodes: [Int] = []
    var numbering = Numbering(expecting: lists.stored.count)
    let numbers = lists.map { list in
      list.map { node in
        let number = numbering.number(of: Digest(node))
        if number == nodes.count { nodes.append(node) }
        return number
      }
    }
    let order = SiblingOrder(numbers, count: nodes.count)
    guard !order.conflicts else { throw Entangled() }
    return order.merged(preferring: .stored).map { nodes[$0] }
  }

  // MARK: Parents

  private func parentNode(of part: Int, in side: MergeConflict.Side) -> Int {
    node(of: outlines[side].parts[part].parent, in: side)
  }

  /// Decides the parent of a part that both sides still have.
  private mutating func place(_ part: Int) throws(Entangled) {
    let old = outlines.base.parts[part]
    guard !outlines.base.parts[old.parent].isBlock else { return }
    guard let first = stored.inSide[part], let second = written.inSide[part] else {
      if options.sameChange == .refuse, stored.inSide[part] == written.inSide[part] { throw Entangled() }
      return
    }
    let parents = Sides(
      base: old.parent, stored: parentNode(of: first, in: .stored), written: parentNode(of: second, in: .written))
    guard parents.diverge else {
      homes[part] = parents.changed
      return
    }
    // Each side of the conflict is the part as that side has it, so the other side's edits would be lost with it.
    guard outlines.stored.parts[first].content == outlines.written.parts[second].content else { throw Entangled() }
    disputes[newNode(first, .stored)] = Dispute(conflict: conflicts.count, side: .stored)
    disputes[newNode(second, .written)] = Dispute(conflict: conflicts.count, side: .written)
    conflicts.append(Conflict(reason: .moved, base: [part]))
  }

  /// Finds new parts between two neighbours that the other side has moved to another parent together.
  private mutating func findFollowers(of side: MergeConflict.Side) {
    let outline = outlines[side]
    for parent in outline.parts.indices where outline.hasChildren(parent) && !outline.parts[parent].isBlock {
      let home = node(of: parent, in: side)
      var previous: Int?
      var run: [Int] = []
      for child in outline.children(of: parent) {
        guard let next = baseIndex(of: child, in: side) else {
          run.append(newNode(child, side))
          continue
        }
        if !run.isEmpty, let previous, let target = homes[previous], target != home, homes[next] == target,
          let other = index(ofBase: previous, in: side.other),
          outlines[side.other].parts[other].end == index(ofBase: next, in: side.other)
        {
          followers[previous] = run
          followingNodes.formUnion(run)
        }
        previous = next
        run = []
      }
    }
  }

  // MARK: Removals

  /// Makes a conflict of each change of one side that the other side's removal would lose.
  private mutating func findLostChanges(of side: MergeConflict.Side) throws(Entangled) {
    let outline = outlines[side]
    let base = outlines.base
    func isRemoved(_ node: Int) -> Bool { !isNew(node) && index(ofBase: node, in: side.other) == nil }
    for parent in outline.parts.indices where outline.hasChildren(parent) && !outline.parts[parent].isBlock {
      let home = node(of: parent, in: side)
      var kept: [Int] = []
      // The other side's part at the current place.
      let otherParent = isNew(home) ? nil : index(ofBase: home, in: side.other)
      var opposite = otherParent.map { $0 + 1 }
      for child in outline.children(of: parent) {
        let own = node(of: child, in: side)
        let hasStayed = !isNew(own) && base.parts[own].parent == home
        if hasStayed { kept.append(own) }
        if hasStayed, let other = index(ofBase: own, in: side.other) {
          opposite = outlines[side.other].parts[other].end
        }
        if isRemoved(own) {
          let isEdited =
            base.parts[own].isBlock
            ? base.parts[own].content != outline.parts[child].content
            : base.parts[own].text != outline.parts[child].text
          // The other side's addition in its place may be a rewrite, which belongs in the same conflict.
          if isEdited, hasStayed, let opposite, opposite < outlines[side.other].parts.count,
            outlines[side.other].parts[opposite].parent == otherParent, baseIndex(of: opposite, in: side.other) == nil
          {
            throw Entangled()
          }
          if isEdited || !hasStayed { try dispute(own, keptBy: side, isEdited ? .removed : .moved) }
        } else if isRemoved(home), !hasStayed, !followingNodes.contains(own) {
          try dispute(home, keptBy: side, .removed)
        }
      }
      guard kept.contains(where: isRemoved) else { continue }
      // The order of keys means nothing, so a key's removal wins over its move.
      for (own, hasMoved) in zip(kept, kept.certainMoves()) where hasMoved && isRemoved(own) {
        if base.parts[own].kind != .entry { try dispute(own, keptBy: side, .moved) }
      }
    }
  }

  /// Makes a conflict of the outermost removed part around a part.
  private mutating func dispute(_ part: Int, keptBy side: MergeConflict.Side, _ reason: MergeConflict.Reason)
    throws(Entangled)
  {
    var top = part
    while let own = index(ofBase: top, in: side), case let parent = outlines.base.parts[top].parent,
      parentNode(of: own, in: side) == parent, index(ofBase: parent, in: side.other) == nil
    {
      top = parent
    }
    guard let own = index(ofBase: top, in: side), disputes[newNode(own, side)] == nil else { return }
    for inner in own..<outlines[side].parts[own].end {
      guard let old = baseIndex(of: inner, in: side) else { continue }
      guard index(ofBase: old, in: side.other) == nil else { throw Entangled() }
    }
    disputes[newNode(own, side)] = Dispute(conflict: conflicts.count, side: side)
    conflicts.append(Conflict(reason: reason, base: [top]))
  }
}
