/// Identifies the items of three lists without IDs: by equal content, by a unique name, and then by a sure likeness.
struct ItemIdentities {
  /// Each item in the three versions. The items of the base come first, in their order.
  private(set) var items: [Sides<StateValue?>]
  /// The lists, as indices of ``items``.
  private(set) var orders: Sides<[Int]>

  /// Nil if an item repeats or is a number, because then only its position can identify it.
  init?(_ lists: Sides<[StateValue]>, budget: MergeBudget) {
    guard lists.all.allSatisfy({ $0.allSatisfy(\.isRecognizable) && Set($0).count == $0.count }) else { return nil }
    items = lists.base.map { Sides(base: $0, stored: .none, written: .none) }
    orders = Sides(base: Array(lists.base.indices), stored: [], written: [])
    var added: [StateValue: Int] = [:]
    for side in MergeConflict.Side.allCases {
      let found = lists[side].originals(in: lists.base, atLeast: .sure, budget: budget)
      for (item, original) in zip(lists[side], found) {
        let identity = original ?? added[item] ?? items.count
        if identity == items.count {
          items.append(Sides(repeating: .none))
          added[item] = identity
        }
        items[identity][side] = item
        orders[side].append(identity)
      }
    }
    guard !hasDoubtfulAdditions else { return nil }
  }

  /// Whether one side has moved an item that the other has removed.
  var movesRemovedItem: Bool {
    MergeConflict.Side.allCases.contains { side in
      let old = orders[side].filter { $0 < orders.base.count }
      return zip(old, old.certainMoves()).contains { $1 && items[$0][side.other] == .none }
    }
  }

  /// Whether a side has put a new item in the place of one that both removed, or both have added some items alike.
  private var hasDoubtfulAdditions: Bool {
    let added = [orders.stored, orders.written].map { $0.filter { $0 >= orders.base.count } }
    if added[0] != added[1], !Set(added[0]).isDisjoint(with: added[1]) { return true }
    return MergeConflict.Side.allCases.contains { side in
      var previous = -1
      var followed: Set<Int> = []
      for identity in orders[side] {
        if identity < orders.base.count { previous = identity }
        if items[identity].base == .none, items[identity][side.other] == .none { followed.insert(previous) }
      }
      previous = -1
      return orders.base.contains { identity in
        if items[identity][side] != .none { previous = identity }
        return items[identity].stored == .none && items[identity].written == .none && followed.contains(previous)
      }
    }
  }
}

extension [StateValue] {
  /// For each item, the index of the old item that it equals, whose name it has, or that it most likely rewrites.
  func originals(in old: [StateValue], atLeast strength: Likeness.Strength, budget: MergeBudget) -> [Int?] {
    var free = Dictionary(grouping: old.indices.reversed()) { old[$0] }
    var originals = map { free[$0]?.popLast() }
    var unnamed = Set(free.values.joined())
    let names = Dictionary(grouping: unnamed) { old[$0].name }
    for (name, own) in Dictionary(grouping: indices.filter { originals[$0] == nil }, by: { self[$0].name }) {
      guard name != nil, own.count == 1, let found = names[name], found.count == 1 else { continue }
      originals[own[0]] = unnamed.remove(found[0])
    }
    let gone = unnamed.sorted()
    let added = indices.filter { originals[$0] == nil }
    guard !gone.isEmpty, !added.isEmpty else { return originals }
    let likeness = Likeness(old: gone.map { old[$0] }, new: added.map { self[$0] }, among: old, budget: budget)
    for (index, original) in gone.enumerated() {
      guard let match = likeness.match(of: index), !match.isTied, match.strength >= strength else { continue }
      originals[added[match.new]] = original
    }
    return originals
  }
}

extension StateValue {
  /// For an object that holds lists or objects, its other fields. They name it, as a heading names a section.
  ///
  /// Nil unless one of them is a string.
  var name: StateObject? {
    guard let fields = objectValue?.fields, case let own = fields.filter({ !$0.value.isContainer }),
      own.count < fields.count, own.contains(where: { $0.value.text != nil })
    else { return nil }
    return StateObject(ascending: own)
  }

  package var isContainer: Bool { objectValue != nil || arrayValue != nil }
}

extension Likeness {
  /// - Parameter siblings: the items of the base, which show how rare a word is.
  init(old: [StateValue], new: [StateValue], among siblings: [StateValue], budget: MergeBudget) {
    var vocabulary = Vocabulary()
    func words(of item: StateValue) -> [Int] {
      guard budget.likeness > 0 else { return [] }
      budget.likeness -= 16 + 2 * item.encodedSize
      return vocabulary.words(of: item)
    }
    for item in siblings { vocabulary.count(words(of: item)) }
    self.init(old: old.map(words), new: new.map(words), vocabulary: vocabulary, budget: budget)
  }
}
