package import MoaiCRDT

extension MergeRules {
  /// An ID that several items of a list with the rule ``MergeRule/key(_:)`` have.
  package struct Duplicate: Sendable {
    package let list: DocumentPath
    package let field: UTF8String
    package let id: StateValue
  }

  /// Finds an ID that repeats more often than in the old value. A document that already has duplicates stays editable.
  ///
  /// If the value has no duplicates, the cost is linear in the size of the lists that differ.
  package func addedDuplicate(in value: StateValue, since old: StateValue?) -> Duplicate? {
    guard !duplicates(in: value, skipping: old, at: []).isEmpty else { return nil }
    // Lists can move, so the IDs are counted across all of them.
    var allowed: [StateValue: Int] = [:]
    for duplicate in old.map({ duplicates(in: $0, skipping: .none, at: []) }) ?? [] {
      allowed[duplicate.id, default: 0] += 1
    }
    return duplicates(in: value, skipping: .none, at: []).first { duplicate in
      allowed[duplicate.id, default: 0] -= 1
      return allowed[duplicate.id, default: 0] < 0
    }
  }

  /// One element for each item whose ID an earlier item of its list has.
  private func duplicates(in value: StateValue, skipping old: StateValue?, at path: [UTF8String]) -> [Duplicate] {
    guard value.isContainer, hasRule(within: path), old != .some(value) else { return [] }
    var found: [Duplicate] = []
    for field in value.objectValue?.fields ?? [] {
      found += duplicates(in: field.value, skipping: old?[step: .field(field.name)], at: path + [field.name])
    }
    guard let items = value.arrayValue else { return found }
    if case .key(let name)? = rule(at: path) {
      let field = UTF8String(name)
      var seen: Set<StateValue> = []
      for case let id? in items.map({ $0.objectValue?[field] }) where !id.isNull && !seen.insert(id).inserted {
        found.append(Duplicate(list: DocumentPath(segments: path), field: field, id: id))
      }
    }
    for (index, item) in items.enumerated() where old?[step: .index(index)] != .some(item) {
      found += duplicates(in: item, skipping: old?[step: .index(index)], at: path + [UTF8String("\(index)")])
    }
    return found
  }
}
