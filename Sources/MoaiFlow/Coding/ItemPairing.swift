import MoaiCRDT

/// Pairs the items of a list with the candidates that they came from, each at most once.
struct ItemPairing {
  /// The most pairs of items that are compared to find an edited one. Beyond that, items pair by ID or position.
  private static let comparisonLimit = 40_000

  /// For each item, the index of its candidate.
  private(set) var sources: [Int?]
  private var isTaken: [Bool]

  var freeCandidates: [Int] { isTaken.indices.filter { !isTaken[$0] } }
  private var unpaired: [Int] { sources.indices.filter { sources[$0] == nil } }

  private init(items: Int, candidates: Int) {
    sources = Array(repeating: nil, count: items)
    isTaken = Array(repeating: false, count: candidates)
  }

  /// Finds the stored item from which each item was decoded. A type may reorder or drop items as it decodes them.
  init(decoded items: [EncodedPart], from stored: [StateValue]) {
    self.init(items: items.count, candidates: stored.count)
    for (index, item) in zip(stored.indices, items)
    where item.json == stored[index] || item.json == stored[index].normalized(as: item.type) {
      link(index, index)
    }
    var types: Set<ObjectIdentifier> = []
    for type in unpaired.map({ items[$0].type }) where types.insert(ObjectIdentifier(type)).inserted {
      link(by: { items[$0].type == type ? items[$0].json : nil }, and: { stored[$0].normalized(as: type) })
    }
    // The remaining items do not decode to the same value twice, for example because of `let id = UUID()`.
    let records = unpaired.filter { items[$0].fields != nil }
    linkByLikeness(records, of: items.map(\.json), to: stored)
  }

  /// Finds the old item that each item of an edited list was.
  init(edited items: [EncodedPart], from old: [EncodedPart]) {
    self.init(items: items.count, candidates: old.count)
    if items.count >= old.count {
      let unchanged = old.indices.prefix { items.count == old.count || items[$0].json == old[$0].json }
      for index in unchanged where items[index].json == old[index].json { link(index, index) }
    }
    link(by: { items[$0].json }, and: { old[$0].json })
    link(by: { items[$0].id ?? items[$0].json.itemID }, and: { old[$0].id ?? old[$0].json.itemID })
    let anonymous = unpaired.filter { items[$0].json.itemID == nil }
    linkByLikeness(anonymous, of: items.map(\.json), to: old.map(\.json))
    if items.count == old.count { for index in anonymous { link(index, index) } }
  }

  private mutating func link(_ item: Int, _ candidate: Int) {
    guard sources[item] == nil, !isTaken[candidate] else { return }
    sources[item] = candidate
    isTaken[candidate] = true
  }

  private mutating func link(by itemKey: (Int) -> StateValue?, and candidateKey: (Int) -> StateValue?) {
    var free = Dictionary(grouping: freeCandidates.reversed(), by: candidateKey)
    for item in unpaired {
      if let key = itemKey(item), let candidate = free[key]?.popLast() { link(item, candidate) }
    }
  }

  /// Pairs objects that share at least half of their fields.
  private mutating func linkByLikeness(_ indices: [Int], of items: [StateValue], to candidates: [StateValue]) {
    let free = freeCandidates
    let isSmall = indices.count * free.count <= ItemPairing.comparisonLimit
    let pairs = isSmall ? indices.flatMap { item in free.map { (item, $0) } } : Array(zip(indices, free))
    let scored = pairs.compactMap { item, candidate -> (item: Int, candidate: Int, score: Double)? in
      guard let fields = items[item].objectValue?.fields, let other = candidates[candidate].objectValue else {
        return nil
      }
      let score = Double(fields.count { other[$0.name] == $0.value }) / Double(max(1, fields.count))
      return score >= 0.5 ? (item, candidate, score) : nil
    }
    let best = scored.sorted { left, right in
      (-left.score, abs(left.item - left.candidate)) < (-right.score, abs(right.item - right.candidate))
    }
    for match in best { link(match.item, match.candidate) }
  }
}

extension StateValue {
  /// The item or key as the type would encode it, so that two spellings of one value are equal.
  func normalized(as type: Any.Type) -> StateValue? {
    func normalized<Value: Codable>(_ type: Value.Type) -> StateValue? {
      let value = (try? decoded(as: type)) ?? PartDecoder(json: self, session: .init()).key(type)
      return value.flatMap { try? StateValue(encoding: $0) }
    }
    guard let type = type as? any Codable.Type else { return nil }
    return normalized(type)
  }
}
