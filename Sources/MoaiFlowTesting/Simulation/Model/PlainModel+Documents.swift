import MoaiCRDT
import MoaiFlow

// The model applies a patch by its flat steps, as a client would. `DocumentLedger` checks what the patch says.
extension PlainModel {
  /// Applies an entry that records a conflict.
  mutating func record(_ conflict: RecordedConflict, by author: AgentID) -> PlainVerdict {
    var writer = Writer(agent: author, timestamp: nextTimestamp)
    let last = lastTimestamp
    defer { lastTimestamp = last }
    if case .failure(let reason) = perform(conflict.checks, by: &writer, at: nextTimestamp) { return .refused(reason) }
    if let id = conflict.replaces { keptWrites.remove(id) }
    if conflict.kept != nil { keptWrites.insert(revision) }
    return .refused(.document)
  }

  /// §4.19, for the two keywords that `SimulatedEditor` uses.
  func checkSchema(of key: StateKey) throws(PlainVerdict.Reason) {
    guard let limits = policy(of: key)?.schema?.json["properties"], let value = value(of: key) else { return }
    let isLogShort = Int64(value["log"]?.arrayValue?.count ?? 0) <= limits["log"]?["maxItems"]?.intValue ?? .max
    let isNumberSmall = value["plain"]?.intValue ?? 0 <= limits["plain"]?["maximum"]?.intValue ?? .max
    guard isLogShort, isNumberSmall else { throw .schemaViolation }
  }

  /// The plain write that has the same effect as a patch, or nil if the patch changes nothing.
  func plainWrite(for patch: PatchWrite, of write: KeyWrite) throws(PlainVerdict.Reason) -> KeyWrite? {
    guard write.condition == keys[write.key]?.revision ?? 0 else { throw .changedSincePlanned }
    guard !patch.patch.isEmpty else { return nil }
    var value = self.value(of: write.key)
    for change in patch.patch.changes {
      let segments = change.path.description.split(separator: "/").map(String.init)
      value = try PlainModel.apply(change, at: segments[...], to: value)
    }
    return plainWrite(of: write.key, patch.type, showing: value)
  }

  private func plainWrite(of key: StateKey, _ type: CRDTType, showing new: StateValue?) -> KeyWrite {
    guard let new else { return KeyWrite(key: key, content: .delete) }
    guard type == .map else { return KeyWrite(key: key, content: .value(.register, [.assign(new)])) }
    let old = value(of: key)?.objectValue ?? .empty
    let puts = (new.objectValue?.fields ?? []).filter { old[$0.name] != $0.value }.map {
      StateOperation.put(field: $0.name, $0.value)
    }
    let removals = old.fields.filter { new.objectValue?[$0.name] == nil }.map { StateOperation.removeField($0.name) }
    return KeyWrite(key: key, content: .value(.map, puts + removals))
  }

  private static func apply(
    _ change: DocumentChange, at path: ArraySlice<String>, to value: StateValue?
  ) throws(PlainVerdict.Reason) -> StateValue? {
    if let segment = path.first {
      if var items = value?.arrayValue, let index = Int(segment), index < items.count {
        items[index] = try apply(change, at: path.dropFirst(), to: items[index]) ?? .null
        return .array(items)
      }
      guard let object = value?.objectValue else { throw .other }
      let name = UTF8String(segment)
      let part = try apply(change, at: path.dropFirst(), to: object[name])
      return .object(part.map { object.setting(name, to: $0) } ?? object.removing(name))
    }
    if let index = change.index, var items = value?.arrayValue, let old = change.old?.arrayValue {
      guard items.dropFirst(index).starts(with: old) else { throw .other }
      items.replaceSubrange(index..<index + old.count, with: change.new?.arrayValue ?? [])
      return .array(items)
    }
    if let offset = change.offset, let text = value?.stringValue, let old = change.old?.stringValue {
      let bytes = Array(text.utf8)
      guard bytes.dropFirst(offset).starts(with: old.utf8) else { throw .other }
      let new = bytes.prefix(offset) + (change.new?.stringValue ?? "").utf8 + bytes.dropFirst(offset + old.utf8.count)
      return StateValue(String(decoding: new, as: UTF8.self))
    }
    if let line = change.line, let text = value?.stringValue, let old = change.old?.stringValue {
      let head = text.split(separator: "\n", omittingEmptySubsequences: false).prefix(line - 1).map { $0 + "\n" }
        .joined()
      guard text.hasPrefix(head + old) else { throw .other }
      return StateValue(head + (change.new?.stringValue ?? "") + text.dropFirst(head.count + old.count))
    }
    guard value == change.old else { throw .other }
    return change.new
  }

  /// Takes over what a rewind of documents did, because the model has no merge. `DocumentLedger` checks that result.
  mutating func follow(_ rewind: RewindCommand, by author: AgentID) -> PlainVerdict {
    guard let rewound else { return .refused(.changedSincePlanned) }
    let writes = rewind.effects.map { effect in
      plainWrite(of: effect.key, rewound[effect.key]?.type ?? .register, showing: rewound[effect.key]?.value)
    }
    // A rewind is not subject to the keys' policies or limits.
    let inForce = settings
    settings = SwarmSettings()
    defer { settings = inForce }
    var writer = Writer(agent: author, timestamp: nextTimestamp)
    switch perform(writes, by: &writer, at: nextTimestamp) {
    case .success(let verdicts): return .accepted(verdicts)
    case .failure(let reason): return .refused(reason)
    }
  }
}
