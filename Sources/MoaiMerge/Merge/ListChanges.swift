import MoaiCRDT

/// The items that one side has removed from, added to or edited in any list of a value.
struct ListChanges {
  /// A step towards a list. It selects the same part in every version.
  enum Step: Hashable {
    case field(UTF8String)
    case item(field: UTF8String, id: StateValue)
    case named(Names)
  }

  /// The ``StateValue/name`` of an item without an ID. Its name in the base identifies it for both sides.
  struct Names: Hashable {
    let original: StateObject?
    let current: StateObject?

    static func == (left: Names, right: Names) -> Bool { left.original == right.original }
    func hash(into hasher: inout Hasher) { hasher.combine(original) }
  }

  struct Item: Hashable {
    let list: [Step]
    let value: StateValue
    let idField: UTF8String

    var id: StateValue? { value.objectValue?[idField] }

    func with(_ value: StateValue) -> Item { Item(list: list, value: value, idField: idField) }
  }

  /// Each level of items without IDs hashes the items inside it again, so this bounds the cost.
  private static let namedDepthLimit = 3

  private(set) var removed: [Item] = []
  private(set) var added: [Item] = []
  /// The new value of each changed item that has an ID.
  private(set) var edited: [Item: StateValue] = [:]
  /// The base's items of the changed lists.
  private(set) var siblings: [StateValue] = []
  private let rules: MergeRules
  private let budget: MergeBudget
  private var path: [UTF8String]
  private var steps: [Step] = []

  /// - Parameter path: the path of the values, for the rules.
  init(from base: StateValue?, to side: StateValue?, rules: MergeRules, at path: [UTF8String], budget: MergeBudget) {
    self.budget = budget
    self.rules = rules
    self.path = path
    compare(base, side)
  }

  private mutating func compare(_ old: StateValue?, _ new: StateValue?) {
    let rule = rules.isEmpty ? nil : rules.rule(at: path)
    guard rule?.mergesAsOnePart != true else { return }
    if old?.objectValue != nil || new?.objectValue != nil {
      let objects = [old, new].map { $0?.objectValue ?? .empty }
      guard !objects[0].sharesStorage(with: objects[1]) else { return }
      StateObject.forEachName(in: objects[0], objects[1], .empty) { name, old, new, _ in
        compare(old, new, at: .field(name), named: name)
      }
    } else if old?.arrayValue != nil || new?.arrayValue != nil, old != new {
      compareLists(old?.arrayValue ?? [], new?.arrayValue ?? [], field: rule.itemField)
    }
  }

  private mutating func compare(_ old: StateValue?, _ new: StateValue?, at step: Step, named name: UTF8String) {
    path.append(name)
    steps.append(step)
    compare(old, new)
    path.removeLast()
    steps.removeLast()
  }

  private mutating func compareLists(_ old: [StateValue], _ new: [StateValue], field: UTF8String) {
    let list = steps
    siblings += old
    guard let oldIDs = old.itemIDs(in: field), let newIDs = new.itemIDs(in: field) else {
      let growth = new.growth(since: old)
      let item = { (value: StateValue) in Item(list: list, value: value, idField: field) }
      let gone = old.filter { $0.isRecognizable && growth[$0] ?? 0 < 0 }
      let arrived = new.filter { $0.isRecognizable && growth[$0] ?? 0 > 0 }
      removed += gone.map(item)
      added += arrived.map(item)
      compareInside(gone, arrived)
      return
    }
    var rest = Dictionary(uniqueKeysWithValues: zip(newIDs, new))
    for (index, id) in oldIDs.enumerated() {
      let item = Item(list: list, value: old[index], idField: field)
      guard let kept = rest.removeValue(forKey: id) else {
        removed.append(item)
        continue
      }
      guard kept != item.value else { continue }
      edited[item] = kept
      compare(item.value, kept, at: .item(field: field, id: id), named: ListSelector.segment(of: kept, at: index))
    }
    for (id, value) in zip(newIDs, new) where rest[id] != nil {
      added.append(Item(list: list, value: value, idField: field))
      compare(.none, value, at: .item(field: field, id: id), named: ListSelector.segment(of: value, at: 0))
    }
  }

  /// Compares the lists inside changed items that have no IDs.
  private mutating func compareInside(_ old: [StateValue], _ new: [StateValue]) {
    guard steps.count(where: { if case .named = $0 { true } else { false } }) < ListChanges.namedDepthLimit else {
      return
    }
    let named = [old, new].map { $0.filter { $0.name != nil } }
    var gone = Set(named[0].indices)
    for (item, index) in zip(named[1], named[1].originals(in: named[0], atLeast: .sure, budget: budget)) {
      let original = index.flatMap { gone.remove($0) }.map { named[0][$0] }
      compare(original, item, at: .named(Names(original: (original ?? item).name, current: item.name)), named: "0")
    }
    for item in gone.sorted().map({ named[0][$0] }) {
      compare(item, .none, at: .named(Names(original: item.name, current: nil)), named: "0")
    }
  }

  /// The cost of searching these changes for moves.
  var cost: Int { MergeBudget.Cost.item * (removed.count + added.count + edited.count) }

  var mayMoveBetweenLists: Bool {
    guard let first = removed.first, !added.isEmpty else { return false }
    return [removed, added].joined().contains { $0.list != first.list }
  }

  /// For some removed items, the added item that is equal to it or is its likeness.
  func destinations(of wanted: Set<Item>) -> [Item: (item: Item, strength: Likeness.Strength)] {
    guard !wanted.isEmpty, !added.isEmpty else { return [:] }
    let equal = Dictionary(added.map { ($0.value, $0) }) { first, _ in first }
    var found = Dictionary(
      uniqueKeysWithValues: wanted.compactMap { old in
        equal[old.value].map { (old, (item: $0, strength: Likeness.Strength.sure)) }
      })
    guard found.count < wanted.count else { return found }
    let likeness = Likeness(old: removed.map(\.value), new: added.map(\.value), among: siblings, budget: budget)
    for (index, old) in removed.enumerated() where wanted.contains(old) && found[old] == nil {
      guard let match = likeness.match(of: index), case let new = added[match.new], new.id == old.id,
        new.value.kindName == old.value.kindName
      else { continue }
      found[old] = (new, match.isTied ? min(match.strength, .most) : match.strength)
    }
    return found
  }
}

extension StateValue {
  /// The list that some steps lead to, with its path and its position.
  func list(at steps: [ListChanges.Step]) -> (items: [StateValue], path: [UTF8String], position: [PathStep])? {
    var part = self
    var path: [UTF8String] = []
    var position: [PathStep] = []
    for step in steps {
      guard let found = part.resolve(step), let next = part[step: found] else { return nil }
      if case .field(let name) = found { path.append(name) }
      if case .index(let index) = found { path.append(ListSelector.segment(of: next, at: index)) }
      position.append(found)
      part = next
    }
    return part.arrayValue.map { ($0, path, position) }
  }

  /// The value with an item of a list replaced or, for nil, removed. Nil if it has no such item.
  func replacing(_ old: StateValue, with new: StateValue?, at steps: ArraySlice<ListChanges.Step>) -> StateValue? {
    guard var items = list(at: Array(steps))?.items, let index = items.lastIndex(of: old) else { return .none }
    items.replaceSubrange(index...index, with: new.map { [$0] } ?? [])
    return replacingList(at: steps, with: items)
  }

  /// The value with an item in its list, not doubled. A missing item goes after those that precede it in `version`.
  ///
  /// Returns nil if the list is gone, or if another item there has the same ID.
  func keeping(_ item: ListChanges.Item, asIn version: StateValue?) -> StateValue? {
    guard var items = list(at: item.list)?.items else { return .none }
    let own = version?.list(at: item.list)?.items ?? []
    let count = items.count { $0 == item.value }
    if count > own.count(where: { $0 == item.value }) { return replacing(item.value, with: .none, at: item.list[...]) }
    guard count == 0 else { return self }
    guard item.id == nil || !items.contains(where: { $0.objectValue?[item.idField] == item.id }) else { return .none }
    let earlier = Set(own.prefix { $0 != item.value })
    items.insert(item.value, at: items.lastIndex(where: earlier.contains).map { $0 + 1 } ?? 0)
    return replacingList(at: item.list[...], with: items)
  }

  private func replacingList(at steps: ArraySlice<ListChanges.Step>, with list: [StateValue]) -> StateValue? {
    guard let step = steps.first else { return .array(list) }
    guard let found = resolve(step), let part = self[step: found]?.replacingList(at: steps.dropFirst(), with: list)
    else { return .none }
    if case .field(let name) = found { return objectValue.map { .object($0.setting(name, to: part)) } }
    guard case .index(let index) = found, var items = arrayValue else { return .none }
    items[index] = part
    return .array(items)
  }

  private func resolve(_ step: ListChanges.Step) -> PathStep? {
    switch step {
    case .field(let name): .field(name)
    case .item(let field, let id): arrayValue?.firstIndex { $0.objectValue?[field] == id }.map(PathStep.index)
    case .named(let names):
      arrayValue?.firstIndex { $0.name != nil && [names.current, names.original].contains($0.name) }.map(PathStep.index)
    }
  }
}
