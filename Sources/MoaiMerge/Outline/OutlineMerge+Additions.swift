// Merges the parts that both sides add below the same parent.
extension OutlineMerge {
  /// Counts an addition once if both sides made it, joins new sections of one name, and finds contradictory additions.
  mutating func reconcileAdditions(below node: Int, in lists: inout Sides<[Int]>) throws(Entangled) {
    guard lists.stored.contains(where: isNew) || lists.written.contains(where: isNew) else { return }
    try findReplacements(below: node)
    guard lists.stored.contains(where: isNew), lists.written.contains(where: isNew) else { return }
    let shared = Set(lists.stored).intersection(lists.written)
    let runs = [lists.stored, lists.written].map { additions(in: $0, after: shared.contains) }
    // The stored node that takes the place of a written one.
    var same: [Int: Int] = [:]
    for run in runs[1] where !options.countsRepeats {
      guard let other = runs[0].run(after: run.anchor) else { continue }
      let contents = [other, run.nodes].map { $0.map { part(of: $0).content } }
      let shorter = contents[1].count <= contents[0].count ? 1 : 0
      guard let start = contents[1 - shorter].starts(of: contents[shorter], limit: 1).first else { continue }
      let pairs = zip(other.dropFirst(shorter == 1 ? start : 0), run.nodes.dropFirst(shorter == 1 ? 0 : start))
      for (first, second) in pairs.prefix(contents[shorter].count) { same[second] = first }
    }
    try reconcileNames(runs, in: lists, same: &same)
    guard same.isEmpty || options.sameChange != .refuse else { throw Entangled() }
    duplicates += lists.written.compactMap { same[$0] }.filter { twins[$0] == nil }.compactMap { parts(of: $0).stored }
    lists.written = lists.written.map { same[$0] ?? $0 }
  }

  /// Handles new headings, keys and rows that have the same name on both sides.
  private mutating func reconcileNames(_ runs: [Additions], in lists: Sides<[Int]>, same: inout [Int: Int])
    throws(Entangled)
  {
    let named = [lists.stored, lists.written].map { list in
      Dictionary(grouping: list.filter { part(of: $0).hasKey }) { part(of: $0).name }
    }
    // If a table repeats a first cell, that cell is not a row's name.
    let repeatsRow = named.contains { $0.values.contains { $0.count > 1 && part(of: $0[0]).kind == .row } }
    for run in runs[1] {
      let sections = (runs[0].run(after: run.anchor) ?? []).filter { part(of: $0).hasKey }
      let places = Dictionary(uniqueKeysWithValues: zip(sections, 0...))
      // The positions in both runs after the last name that they share.
      var next = (first: 0, second: 0)
      for (position, second) in run.nodes.filter({ part(of: $0).hasKey }).enumerated() where same[second] == nil {
        let own = part(of: second)
        guard own.kind == .entry || !options.countsRepeats, own.kind != .row || !repeatsRow,
          named.allSatisfy({ $0[own.name]?.count == 1 }), let first = named[0][own.name]?.first, isNew(first),
          disputes[first] == nil
        else { continue }
        // If each side puts another section before it, the order of those two is a guess.
        let isOnePlace = places[first].map { $0 == next.first || position == next.second } ?? false
        if own.content == part(of: first).content, own.kind != .heading || isOnePlace {
          same[second] = first
        } else if isOnePlace, own.text == part(of: first).text, holdsOnlyItems(first), holdsOnlyItems(second) {
          same[second] = first
          twins[first] = parts(of: second).written
        } else if !own.isLogRow || options.refusesGuesses {
          try dispute([first, second], about: [])
        }
        if let place = places[first] { next = (place + 1, position + 1) }
      }
    }
  }

  /// If both sides removed a part, what one of them added in its place may be a rewrite.
  private mutating func findReplacements(below node: Int) throws(Entangled) {
    let own = parts(of: node)
    guard let base = own.base, let first = own.stored, let second = own.written else { return }
    let children = Array(outlines.base.children(of: base))
    func isGone(_ part: Int) -> Bool {
      index(ofBase: part, in: .stored) == nil && index(ofBase: part, in: .written) == nil
    }
    guard children.contains(where: isGone) else { return }
    let lists = zip([first, second], MergeConflict.Side.allCases).map { part, side in
      outlines[side].children(of: part).map { self.node(of: $0, in: side) }
    }
    let kept = lists.map { Set($0).intersection(children) }
    let runs = zip(lists, kept).map { additions(in: $0, after: $1.contains) }
    var anchors: [Int?] = [nil, nil]
    var judged: [Int?]?
    for part in children {
      for side in 0...1 where kept[side].contains(part) { anchors[side] = part }
      guard isGone(part), judged != anchors else { continue }
      judged = anchors
      let added = zip(runs, anchors).map { $0.run(after: $1) ?? [] }
      let contents = added.map { $0.map { self.part(of: $0).content } }
      let agree = contents[0].containsRun(contents[1]) || contents[1].containsRun(contents[0])
      guard !agree || added[0].isEmpty != added[1].isEmpty else { continue }
      guard added.joined().allSatisfy({ disputes[$0] == nil }) else { throw Entangled() }
      try dispute(added[0] + added[1], about: [part])
    }
  }

  private mutating func dispute(_ nodes: [Int], about base: [Int]) throws(Entangled) {
    for node in nodes {
      guard isWhollyNew(node) else { throw Entangled() }
      disputes[node] = Dispute(conflict: conflicts.count, side: side(of: node))
    }
    let isOneSided = nodes.allSatisfy { side(of: $0) == side(of: nodes[0]) }
    conflicts.append(Conflict(reason: isOneSided ? .removed : .changed, base: base))
  }

  private func side(of node: Int) -> MergeConflict.Side { parts(of: node).stored == nil ? .written : .stored }

  /// The indices of a new node's part and of the parts below it.
  private func subtree(of node: Int) -> Range<Int> { (parts(of: node)[side(of: node)] ?? 0)..<part(of: node).end }

  private func isWhollyNew(_ node: Int) -> Bool {
    subtree(of: node).allSatisfy { baseIndex(of: $0, in: side(of: node)) == nil }
  }

  /// Whether a new node has only lists below it, which may be in subsections.
  private func holdsOnlyItems(_ node: Int) -> Bool {
    let parts = outlines[side(of: node)].parts
    return isWhollyNew(node) && (part(of: node).kind == .heading || subtree(of: node).count > 1)
      && subtree(of: node).dropFirst().allSatisfy { index in
        let isListed = parts[index].kind == .heading || parts[index].kind == .item || parts[index].kind == .record
        return isListed
          || parts[index].parent != subtree(of: node).lowerBound && parts[parts[index].parent].kind != .heading
      }
  }

  /// The new nodes of a list, in runs by the old node before them.
  private func additions(in list: [Int], after isAnchor: (Int) -> Bool) -> Additions {
    var additions = Additions()
    var anchor: Int?
    for node in list {
      if isAnchor(node) { anchor = node }
      if isNew(node), disputes[node] == nil { additions.add(node, after: anchor) }
    }
    return additions
  }
}

/// Runs of new nodes, each with the node that it follows.
private struct Additions: Sequence {
  private var runs: [(anchor: Int?, nodes: [Int])] = []
  private var indices: [Int?: Int] = [:]

  mutating func add(_ node: Int, after anchor: Int?) {
    if indices[anchor] == nil {
      indices[anchor] = runs.count
      runs.append((anchor, []))
    }
    runs[runs.count - 1].nodes.append(node)
  }

  func run(after anchor: Int?) -> [Int]? { indices[anchor].map { runs[$0].nodes } }

  func makeIterator() -> IndexingIterator<[(anchor: Int?, nodes: [Int])]> { runs.makeIterator() }
}
