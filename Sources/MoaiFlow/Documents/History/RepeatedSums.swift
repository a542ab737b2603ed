import MoaiCRDT

extension DocumentVersions {
  /// How many entries are searched for the author's own writes.
  private static let ownWriteSearch = 4_096

  /// A conflict for each `sum` that a write changes, and that its author has already changed since the base (rule §3.11).
  ///
  /// The hub cannot tell whether the write repeats that change, as a model's second write from one base does, or is
  /// another one. With `same_change: refuse`, the author declares that it is another one.
  func repeatedSums(in write: DocumentWrite, from base: ResolvedBase, by author: AgentID) async throws(SwarmError)
    -> [MergeConflict]
  {
    guard snapshot.rules.hasSum, write.merge.sameChange != .refuse, let record = snapshot.record,
      base.token?.revision ?? 0 < snapshot.revision
    else { return [] }
    var open = write.sumChanges(from: base.sight.value, rules: snapshot.rules)
    let oldest = max(base.token?.revision ?? 0, record.header.createdAt - 1)
    var conflicts: [MergeConflict] = []
    var position = snapshot.revision
    // A plain write has no link to the key's previous change, so from there on every entry is read.
    var followsLinks = true
    // For a base without a revision: its hash, and the stored value at `position` while the links give it.
    let hash = base.token == nil ? base.sight.value.map { DocumentBase.Token.hash(of: $0, in: snapshot.key) } : nil
    var value = hash == nil ? nil : currentValue()
    for _ in 0..<DocumentVersions.ownWriteSearch {
      guard position > oldest, !open.isEmpty, let link = try await link(at: position) else { break }
      if let hash, value == base.sight.value || link.write?.sent?.hash == hash { break }
      followsLinks = followsLinks && link.previous > 0
      value = followsLinks && value != nil ? try? link.undone(on: value) : nil
      position = followsLinks ? link.previous : position - 1
      guard let patch = link.write?.patch else { continue }
      let stored = SumChanges(patch, rules: snapshot.rules)
      // A base without a revision is as new as the latest write that stored or sent its number.
      if base.token == nil {
        open.remove(startingFrom: stored)
        if let sent = link.write?.sent?.recipe {
          open.remove(startingFrom: SumChanges(sent.patch, rules: snapshot.rules))
        }
      }
      if link.author == author { conflicts += open.takeConflicts(with: stored, of: snapshot.key, by: author) }
    }
    return conflicts
  }
}

extension DocumentWrite {
  /// The sums that the write sets. An increment is not among them, because it always counts.
  fileprivate func sumChanges(from base: StateValue?, rules: MergeRules) -> SumChanges {
    guard case .edits(let edits) = content else {
      return SumChanges(DocumentPatch(from: base, to: try? applied(to: base, field: "")), rules: rules)
    }
    var oldValues: [DocumentEdit] = []
    var newValues: [DocumentEdit] = []
    for case .set(let path, let value, let old) in edits where base != nil || old != nil {
      newValues.append(.set(path, to: value))
      if let old { oldValues.append(.set(path, to: old)) }
    }
    // Without a base, the edits' old values are what the author had seen.
    let seen = base ?? (try? DocumentWrite(.edits(oldValues)).applied(to: nil, field: ""))
    let written = try? DocumentWrite(.edits(newValues)).applied(to: seen, field: "")
    return SumChanges(DocumentPatch(from: seen, to: written), rules: rules)
  }
}

/// The numbers with the rule `sum` that a patch changes. A patch does not name a list's items, so they count as one.
private struct SumChanges {
  /// A nil segment is any item of a list.
  private typealias Path = [UTF8String?]

  private var changes: [Path: (old: StateValue?, new: StateValue?)] = [:]
  private let rules: MergeRules

  init(_ patch: DocumentPatch, rules: MergeRules) {
    self.rules = rules
    add(patch, at: [])
  }

  var isEmpty: Bool { changes.isEmpty }

  /// Removes the changes whose old number is a result of the other changes. In a list, that could be another item's.
  mutating func remove(startingFrom other: SumChanges) {
    for (path, change) in other.changes where !path.contains(nil) && changes[path]?.old == change.new {
      changes[path] = nil
    }
  }

  /// Removes the changes of the parts that the others change too, and returns them as conflicts.
  mutating func takeConflicts(with other: SumChanges, of key: StateKey, by author: AgentID) -> [MergeConflict] {
    let conflicts = other.changes.compactMap { path, earlier -> MergeConflict? in
      guard let own = changes.removeValue(forKey: path) else { return nil }
      return MergeConflict(
        key: key, path: DocumentPath(segments: path.map { $0 ?? "*" }), reason: .reusedBase, base: own.old,
        stored: earlier.new, written: own.new, agent: author)
    }
    return conflicts.sorted { $0.path.description < $1.path.description }
  }

  private mutating func add(_ patch: DocumentPatch, at path: Path) {
    switch patch {
    case .replace(let old, let new): add(from: old, to: new, at: path)
    case .fields(let fields): for field in fields { add(field.patch, at: path + [field.name]) }
    case .lines, .text: break
    case .items(let items):
      for item in items {
        switch item {
        case .edit(_, let patch): add(patch, at: path + [nil])
        case .splice(_, let old, let new): add(from: .array(old), to: .array(new), at: path)
        }
      }
    }
  }

  private mutating func add(from old: StateValue?, to new: StateValue?, at path: Path) {
    switch new {
    case .object(let object):
      for field in object.fields { add(from: old?.objectValue?[field.name], to: field.value, at: path + [field.name]) }
    case .array(let items):
      let known = Set(old?.arrayValue ?? [])
      for item in items where !known.contains(item) { add(from: .none, to: item, at: path + [nil]) }
    default:
      // An absent number counts as 0.
      let isChanged =
        new?.approximateNumber.map { $0 != old?.approximateNumber ?? 0 }
        ?? NumericString(new).map { old?.text == nil ? !$0.isZero : old != new }
      guard isChanged == true, rules.maySum(at: path) else { return }
      changes[path] = (old, new)
    }
  }
}
