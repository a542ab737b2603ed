package import MoaiCRDT

/// An item or a record that exists only for the author of a write, because the edit that created it was refused.
package struct RefusedRecord: Sendable {
  /// Nil stands for any item of a list.
  private let path: [UTF8String?]
  private let value: StateValue

  /// Nil if the author's value has nothing at the path.
  package init?(at path: DocumentPath, in seen: StateValue?) {
    var part = seen
    self.path = path.segments.map { segment in
      defer { part = part?.step(to: segment).flatMap { part?[step: $0] } }
      return part?.objectValue == nil ? nil : segment
    }
    guard let part else { return nil }
    value = part
  }

  fileprivate func matches(_ base: StateValue?, at other: [UTF8String]) -> Bool {
    path.count == other.count && zip(path, other).allSatisfy { $0 ?? $1 == $1 } && base == value
  }
}

// Only versions of one entity merge field by field (rule §3.15).
extension Merger {
  /// Whether the write changes a ``RefusedRecord``, so that the stored part is another entity or none.
  func changesRefusedRecord(_ versions: Sides<StateValue?>) -> Bool {
    refusedRecords.contains { $0.matches(versions.base, at: path) } && versions.base != versions.written
      && versions.base != versions.stored
  }

  /// Whether both sides have changed an object in different ways, and one has changed its ID.
  func changesIdentity(_ objects: Sides<StateObject>) -> Bool {
    // In a file, only a rule says that a field is an ID.
    guard !isRewind, !isInsideFile || hasDeclaredIdentity else { return false }
    let field = rule.itemField
    guard let id = objects.base[field], !id.isNull else { return false }
    return (objects.stored[field] != id || objects.written[field] != id) && objects.diverge
  }

  var hasDeclaredIdentity: Bool { if case .key? = rule { true } else { false } }

  /// Merges lists of equal length whose sides have changed different positions, if a changed item repeats.
  ///
  /// Only its position identifies such an item, as in a list of empty slots.
  mutating func mergeSlots(_ lists: Sides<[StateValue]>) -> [StateValue]? {
    guard lists.stored.count == lists.base.count, lists.written.count == lists.base.count else { return nil }
    var changed = (stored: Set<StateValue>(), written: Set<StateValue>())
    var merged = lists.stored
    for (index, item) in lists.base.enumerated() {
      switch (lists.stored[index] != item, lists.written[index] != item) {
      case (true, true): return nil
      case (true, false): changed.stored.insert(item)
      case (false, true):
        changed.written.insert(item)
        merged[index] = lists.written[index]
      case (false, false): break
      }
    }
    let slots = changed.stored.intersection(changed.written)
    guard !slots.isEmpty, ListCheck(lists, keyField: rule.itemField).keepsKeysUnique(merged) else { return nil }
    decidedItems.formUnion(slots)
    return merged
  }
}

extension MergeRules {
  /// The fields that can identify an item or a record: `id`, and each field that a rule names.
  package var idFields: Set<UTF8String> { Set(keyFields + ["id"]) }
}
