import MoaiCRDT

// A revision or cursor may come from the response to a write, which does not prove that its author saw the stored
// value. The journal and the key's unchanged writes tell how much the author saw (rule §4.15).
extension DocumentVersions {
  /// The most writes in a row that are followed back to a value that their author had seen.
  private static let chainLimit = 64
  /// The most entries that are read to find the fields of a map that an author wrote.
  private static let fieldSearchLimit = 4_096

  /// What an agent is known to have seen of the key at a revision.
  private enum Knowledge {
    case storedValue
    /// The value that its write at this revision sent.
    case sentValue(Revision)
    /// What it had seen at an earlier revision, and its own operations since.
    case earlier(Revision, [StateOperation], isConditional: Bool)
    /// The fields of a map that it wrote.
    case ownFields([StateOperation])
    case nothing
  }

  /// Returns nil if the author has seen the whole value that a revision names.
  func ambiguity(of value: StateValue, at revision: Revision, for author: AgentID) async throws(SwarmError)
    -> AmbiguousBase?
  {
    var certain = try await certainValue(value, at: revision, of: author) ?? value
    // An unchanged write responds with the revision of the key's last change, which may be the author's own, too.
    if unchangedWrite(at: revision, of: author) != nil,
      let other = try await certainValue(value, at: revision, of: author, skipsUnchangedWrite: true)
    {
      certain = Self.commonKnowledge(certain, other, of: value) ?? .null
    }
    guard certain != value else { return nil }
    return AmbiguousBase(
      value: value, certain: certain, format: DocumentFormat(of: snapshot.key),
      wasShown: cache.shownValues.contains(snapshot.key, at: revision, to: author, on: .write),
      earlierFields: snapshot.record?.recent.changes.filter { $0.revision <= revision } ?? [])
  }

  /// The parts of a value that an author has certainly seen, whether it saw `first` or `second`.
  private static func commonKnowledge(_ first: StateValue?, _ second: StateValue?, of value: StateValue?) -> StateValue?
  {
    if first == second || second == value { return first }
    if first == value { return second }
    guard let first = first?.objectValue, let second = second?.objectValue, let value = value?.objectValue else {
      return .null
    }
    var fields: [StateObject.Field] = []
    StateObject.forEachName(in: first, second, value) { name, first, second, value in
      if let part = commonKnowledge(first, second, of: value) { fields.append(.init(name, part)) }
    }
    return .object(StateObject(ascending: fields))
  }

  private func certainValue(
    _ value: StateValue, at revision: Revision, of author: AgentID, skipsUnchangedWrite: Bool = false
  ) async throws(SwarmError) -> StateValue? {
    var position = revision
    var operations: [StateOperation] = []
    var isUninterrupted = true
    var start: StateValue?
    search: for _ in 0..<DocumentVersions.chainLimit {
      let unchanged = skipsUnchangedWrite && position == revision ? nil : unchangedWrite(at: position, of: author)
      switch try await knowledge(at: position, of: author, after: unchanged) {
      case .earlier(let base, let own, let isConditional):
        operations = own + operations
        isUninterrupted = isUninterrupted && isConditional
        guard base < position else { break search }
        position = base
        continue
      case .storedValue where isUninterrupted: return nil
      case .storedValue: start = try await unlessTrimmed { () throws(SwarmError) in try await self.value(at: position) }
      case .sentValue(let entry):
        start = try await unlessTrimmed { () throws(SwarmError) in try await sentValue(at: entry) }
      case .ownFields(let own): operations = own + operations
      case .nothing: break
      }
      break
    }
    guard !operations.isEmpty else { return start ?? .null }
    if start == nil { start = try await ownFields(in: value, at: revision, of: author) }
    return StateValue.applying(operations, to: start) ?? .null
  }

  private func unchangedWrite(at revision: Revision, of author: AgentID) -> UnchangedWrites.Write? {
    // The table has only an author's last write at each revision of the key. An earlier one may have been trimmed.
    snapshot.unchangedWrites.writes.last { write in
      write.author == author && write.keyRevision...write.entry ~= revision
        && (revision == write.keyRevision || revision <= snapshot.horizon)
    }
  }

  private func knowledge(at revision: Revision, of author: AgentID, after unchanged: UnchangedWrites.Write?)
    async throws(SwarmError) -> Knowledge
  {
    guard revision > 0, !cache.shownValues.contains(snapshot.key, at: revision, to: author, on: .read) else {
      return .storedValue
    }
    if revision <= snapshot.unchangedWrites.droppedUpTo, unchangedWrite(at: revision, of: author) == nil {
      return .nothing
    }
    let entry = unchanged?.entry ?? revision
    guard let link = try await link(at: entry) else {
      let isLastWriter =
        revision == snapshot.revision && snapshot.record.map { snapshot.agents[$0.header.agent] } == author
      return unchanged != nil || revision < snapshot.revision || isLastWriter ? .nothing : .storedValue
    }
    guard link.author == author else { return .storedValue }
    switch link.change {
    case .none: return .storedValue
    case .rewind: return .nothing
    case .plain where snapshot.record?.header.type != .map: return .storedValue
    case .plain where snapshot.record?.header.createdAt == entry: return .storedValue
    case .plain(let operations, let base?, let isConditional):
      return .earlier(base, operations, isConditional: isConditional)
    case .plain(let operations, nil, _): return .ownFields(operations)
    // An entry with a patch after the key's revision was overtaken, and had no effect.
    case .patch(let write) where !write.patch.isEmpty && entry > snapshot.revision: return .storedValue
    case .patch(let write):
      guard let sent = write.sent else { return .nothing }
      if sent.scope == DocumentBase.Token.ambiguousScope, let origin = sent.recipe?.origin {
        return .earlier(origin.revision, [], isConditional: false)
      }
      return sent.scope != nil ? .nothing : sent.recipe == nil ? .storedValue : .sentValue(entry)
    }
  }

  /// The map at a revision, with null for each field that the author may not have seen by then.
  private func ownFields(in value: StateValue, at revision: Revision, of author: AgentID) async throws(SwarmError)
    -> StateValue
  {
    guard let object = value.objectValue, let record = snapshot.record else { return .null }
    let createdAt = record.header.createdAt
    let earlierChanges = Dictionary(
      record.recent.changes.lazy.filter { $0.revision <= revision }.map { ($0.part, $0.revision) },
      uniquingKeysWith: max)
    // For each field, its last change up to the revision, or `.max` if the key no longer remembers that.
    var entries: [Revision] = []
    var own: Set<Revision> = []
    var overwritten: Set<Revision> = []
    for field in object.fields {
      if let written = record.writes(of: .field(field.name)).shown(snapshot.agents), written.entered <= revision {
        entries.append(written.entered)
        if snapshot.agents[written.agent] == author { own.insert(written.entered) }
      } else {
        let entry = earlierChanges[.field(field.name)] ?? (record.recent.reach == createdAt ? createdAt : .max)
        entries.append(entry)
        if entry <= revision { overwritten.insert(entry) }
      }
    }
    var plainWrites: Set<Revision> = []
    var seenUpTo = own.contains(createdAt) ? createdAt : 0
    for entry in own.union(overwritten).sorted(by: >).prefix(DocumentVersions.fieldSearchLimit) where entry > seenUpTo {
      guard let link = try await link(at: entry), link.author == author else { continue }
      switch link.change {
      case _ where entry == createdAt: seenUpTo = entry
      case .plain: plainWrites.insert(entry)
      case .patch(let write) where write.sentStoredValue: seenUpTo = entry
      default: break
      }
    }
    let fields = zip(object.fields, entries).map { field, entry in
      entry <= seenUpTo || plainWrites.contains(entry) ? field : StateObject.Field(field.name, .null)
    }
    return .object(StateObject(ascending: fields))
  }

  private func unlessTrimmed(_ lookUp: () async throws(SwarmError) -> StateValue?) async throws(SwarmError)
    -> StateValue?
  {
    do { return try await lookUp() } catch .trimmed { return nil }
  }
}
