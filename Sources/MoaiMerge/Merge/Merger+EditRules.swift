import MoaiCRDT

extension Merger {
  /// Merges a part that both sides changed by a rule of the edit (rule §3.14). Returns nil if it merges as usual.
  mutating func merge(_ versions: Sides<StateValue?>, by rule: EditRule) -> StateValue? {
    guard let stored = versions.stored, let written = versions.written else { return nil }
    switch rule {
    case .variant:
      let names = versions.map { $0?.objectValue?.fields.map(\.name) }
      if names.stored == names.written, names.base == nil || names.base == names.stored { return nil }
    case .pairs: if let merged = mergePairs(versions) { return merged }
    case .number: if stored.isContainer || stored != written { return nil }
    case .standard(.whole): break
    case .standard(.sum):
      // A decimal that is stored as a JSON number must not pick up the error of binary arithmetic.
      guard stored.isNumber, written.isNumber, versions.all.contains(where: { $0?.doubleValue != nil }) else {
        return nil
      }
      let base: StateValue = versions.base?.isNull == false ? versions.base ?? 0 : 0
      let sum = NumericString.sum(stored, adding: written, minus: base)?.stringValue
      return sum.flatMap { Double($0) }.flatMap(StateValue.init(finite:))
    case .standard, .unit: return nil
    }
    // Both sides may have added to a number inside the part.
    guard stored == written, stored.containsNumber else { return mergeIndivisible(versions.base, stored, written) }
    _ = conflict(.sameChange, versions.base, stored, written)
    return stored
  }

  /// Returns nil if an entry has a conflict or a guess, because no path could name it.
  private func mergePairs(_ versions: Sides<StateValue?>) -> StateValue? {
    let lists = versions.map { $0?.isNull == false ? $0?.pairs : [] }
    guard let base = lists.base, let stored = lists.stored, let written = lists.written else { return nil }
    let values = Sides(base: base, stored: stored, written: written).map { Dictionary($0) { $1 } }
    var inner = Merger(sameChange: sameChange) { _ in nil }
    inner.rules = rules
    inner.countsRepeats = countsRepeats
    inner.budget = budget
    inner.path = path + ["*"]
    var seen: Set<StateValue> = []
    var items: [StateValue] = []
    for (key, _) in stored + written where seen.insert(key).inserted {
      if let value = inner.mergeParts(values.base[key], values.stored[key], values.written[key]) {
        items += [key, value]
      }
    }
    // An entry or item that both sides removed may have moved to two places.
    guard !inner.hasSharedRemoval, values.base.keys.allSatisfy(seen.contains) else { return nil }
    return inner.conflictCount == 0 && inner.combined.isEmpty ? .array(items) : nil
  }
}

extension StateValue {
  /// The entries of a list of alternating keys and values.
  package var pairs: [(StateValue, StateValue)]? {
    guard let items = arrayValue, items.count.isMultiple(of: 2) else { return nil }
    return stride(from: 0, to: items.count, by: 2).map { (items[$0], items[$0 + 1]) }
  }

  fileprivate var containsNumber: Bool {
    switch self {
    case .array(let items): items.contains(where: \.containsNumber)
    case .object(let object): object.fields.contains(where: \.value.containsNumber)
    default: DocumentMerge.SameChange.numericStrings.countsAsNumber(self)
    }
  }
}
