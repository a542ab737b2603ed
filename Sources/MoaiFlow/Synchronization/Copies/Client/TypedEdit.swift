import MoaiCRDT

/// Carries an edit of a typed value over to the document that it was decoded from.
///
/// Encoding the edited value would drop the fields that the type does not know, and respell dates, numbers and sets.
/// So the value is encoded before and after the edit, and only the difference changes the document.
enum TypedEdit {
  /// The most pairs of list items that are compared to find an edited item. Beyond that, items pair by ID or position.
  private static let comparisonLimit = 40_000

  /// Nil is an absent value.
  static func carry(from old: StateValue?, to new: StateValue?, into stored: StateValue?) -> StateValue? {
    guard old != new else { return stored }
    switch (old, new, stored) {
    case (.object(let old), .object(let new), .object(let stored)):
      var fields: [StateObject.Field] = []
      StateObject.forEachName(in: old, new, stored) { name, old, new, stored in
        if let value = carry(from: old, to: new, into: stored) { fields.append(.init(name, value)) }
      }
      return .object(StateObject(ascending: fields))
    case (.array(let old), .array(let new), .array(let stored)): return .array(carry(from: old, to: new, into: stored))
    default: return new
    }
  }

  private static func carry(from old: [StateValue], to new: [StateValue], into stored: [StateValue]) -> [StateValue] {
    // Equal encodings of objects can hide different unknown fields, so only their positions tell them apart.
    let sources = pair(old, with: stored, isDecoded: true)
    let origins = pair(new, with: old, isDecoded: false)
    var items = zip(new, origins).map { item, origin -> (value: StateValue, source: Int?) in
      guard let origin, let source = sources[origin] else { return (item, nil) }
      return (carry(from: old[origin], to: item, into: stored[source]) ?? item, source)
    }
    // Decoding changed the order, so the type is a set, and the stored order stays.
    if sources != old.indices.map(Optional.some) { items.sort { $0.source ?? .max < $1.source ?? .max } }
    return items.map(\.value)
  }

  /// For each item, the index of the candidate that it came from.
  ///
  /// - Parameter isDecoded: true if every item came from a candidate, and false if items may be new.
  private static func pair(_ items: [StateValue], with candidates: [StateValue], isDecoded: Bool) -> [Int?] {
    var pairs = [Int?](repeating: nil, count: items.count)
    var isTaken = [Bool](repeating: false, count: candidates.count)
    func link(_ item: Int, _ candidate: Int) {
      guard pairs[item] == nil, !isTaken[candidate] else { return }
      pairs[item] = candidate
      isTaken[candidate] = true
    }
    func link(by key: (StateValue) -> StateValue?) {
      var free = Dictionary(grouping: candidates.indices.reversed().filter { !isTaken[$0] }) { key(candidates[$0]) }
      for item in items.indices where pairs[item] == nil {
        if let key = key(items[item]), let candidate = free[key]?.popLast() { link(item, candidate) }
      }
    }
    if !isDecoded, items.count == candidates.count {
      for index in items.indices where items[index] == candidates[index] { link(index, index) }
    }
    link { isDecoded && $0.objectValue != nil ? .none : $0.withIntegers }
    link(by: \.itemID)
    let unpaired = items.indices.filter { pairs[$0] == nil && (isDecoded || items[$0].itemID == .none) }
    let free = candidates.indices.filter { !isTaken[$0] }
    if unpaired.count * free.count <= comparisonLimit {
      let scored = unpaired.flatMap { item in
        free.map { (item: item, candidate: $0, score: likeness(of: items[item], to: candidates[$0])) }
      }
      let best = scored.filter { $0.score >= 0.5 }.sorted { left, right in
        (-left.score, abs(left.item - left.candidate)) < (-right.score, abs(right.item - right.candidate))
      }
      for match in best { link(match.item, match.candidate) }
    }
    if isDecoded {
      let rest = zip(unpaired.filter { pairs[$0] == nil }, free.filter { !isTaken[$0] })
      for (item, candidate) in rest { link(item, candidate) }
    } else if items.count == candidates.count {
      for index in unpaired { link(index, index) }
    }
    return pairs
  }

  /// The share of an object's fields that another object has too. It is 0 for any other values.
  private static func likeness(of item: StateValue, to other: StateValue) -> Double {
    guard let fields = item.objectValue?.fields, let other = other.objectValue else { return 0 }
    return Double(fields.count { other[$0.name] == $0.value }) / Double(max(1, fields.count))
  }
}
