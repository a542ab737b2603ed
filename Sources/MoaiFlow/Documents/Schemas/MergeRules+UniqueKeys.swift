import MoaiCRDT

// A list with the rule `key` has each key once (rule §4.19).
extension MergeRules {
  /// The violation of a value that repeats a list's key more often than the stored value does.
  func repeatedKey(in value: StateValue, replacing stored: StateValue?) -> SchemaViolation? {
    guard hasKeyedLists, let duplicate = addedDuplicate(in: value, since: stored) else { return nil }
    return SchemaViolation(
      path: duplicate.list, rule: "key", "must have only one item whose \(duplicate.field) is \(duplicate.id.excerpt)")
  }

  /// The refusal of plain operations that would repeat a list's key.
  ///
  /// An operation replaces a list as a whole, so it can be examined before it waits for a decision or a connection.
  func refusal(of write: KeyWrite, replacing stored: () -> StateValue?) -> StateRefusal? {
    guard hasKeyedLists else { return nil }
    let old = stored()
    for operation in write.operations {
      var violation: SchemaViolation?
      if case .assign(let value) = operation {
        violation = repeatedKey(in: value, replacing: old)
      } else if case .put(let field, let value) = operation {
        let oldField = old?.objectValue?[field].map { StateValue.object(.empty.setting(field, to: $0)) }
        violation = repeatedKey(in: .object(.empty.setting(field, to: value)), replacing: oldField)
      }
      if let violation { return .schemaViolation(write.key, [violation]) }
    }
    return nil
  }
}

extension SwarmState {
  /// Refuses a plain write that would repeat a list's key. It is for the writes that get no ``WriteRehearsal``.
  func requireUniqueKeys(in write: KeyWrite) throws(SwarmError) {
    let refusal = settings.settings.policy(for: write.key)?.merge.refusal(of: write) {
      state.liveSlot(of: write.key).map { state.keys[$0].record.view(agents) }
    }
    if let refusal { throw .refused(.state(refusal)) }
  }
}
