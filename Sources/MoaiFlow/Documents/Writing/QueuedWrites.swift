import MoaiCRDT

/// An entry that had not been applied yet when a later write of its key was planned (rule §4.14).
///
/// The later write holds only if this command has got this revision. The key's revision alone would not show that,
/// because another write of the key can get it instead.
package struct PrecedingWrite: Sendable, Hashable {
  package let key: StateKey
  package let revision: Revision
  package let author: AgentID
  package let id: CommandID
}

/// A key as it will be if its queued writes apply.
struct KeyForecast: Sendable {
  let record: KeyRecord
  let agents: Agents
  let last: PrecedingWrite
  /// Oldest first.
  let links: [DocumentLink]
}

/// The writes of one key that this process has queued, so that the next writer need not wait for their flush.
struct QueuedWrites: Sendable {
  private struct Write: Sendable {
    /// The entry gets this revision unless the queue's order changes.
    let name: PrecedingWrite
    let entry: Entry
    let link: DocumentLink
    /// The key after this write. It is computed only for a later writer.
    var result: (record: KeyRecord, agents: Agents)?
  }

  enum Outlook {
    /// No write is waiting, so the stored key is current.
    case stored
    case forecast(KeyForecast)
    /// A waiting write will probably be refused.
    case unknown
  }

  private var writes: [Write] = []

  var isEmpty: Bool { writes.isEmpty }

  mutating func append(_ entry: Entry, of key: StateKey, at revision: Revision) {
    let name = PrecedingWrite(key: key, revision: revision, author: entry.author, id: entry.id)
    writes.append(Write(name: name, entry: entry, link: DocumentLink(entry, of: key, at: revision)))
  }

  /// Call it once the entry has been applied, or has failed.
  mutating func remove(_ id: CommandID, by author: AgentID) {
    if let index = writes.firstIndex(where: { $0.name.id == id && $0.name.author == author }) {
      writes.remove(at: index)
    }
  }

  /// Applies the waiting writes to a copy of the key. Each is applied once, however many writers follow it.
  mutating func outlook(of key: StateKey, in state: SwarmState) -> Outlook {
    guard let first = writes.firstIndex(where: { $0.name.revision > state.revision }) else { return .stored }
    guard let slot = state.state.liveSlot(of: key),
      writes[first].entry.plannedRevision(of: key) == state.state.keys[slot].revision
    else { return .unknown }
    var (record, agents) = (state.state.keys[slot].record, state.agents)
    var next = first
    if let known = writes[first...].lastIndex(where: { $0.result != nil }), let result = writes[known].result {
      (record, agents, next) = (result.record, result.agents, known + 1)
    }
    for index in next..<writes.count {
      let write = writes[index]
      guard index == first || write.entry.action.precedingWrites.contains(writes[index - 1].name),
        let applied = state.record(record, after: write.entry, as: write.name, agents: &agents)
      else { return .unknown }
      record = applied
    }
    for index in writes.indices { writes[index].result = nil }
    let last = writes.count - 1
    writes[last].result = (record, agents)
    return .forecast(
      KeyForecast(record: record, agents: agents, last: writes[last].name, links: writes[first...].map(\.link)))
  }
}

extension KeyWrite {
  /// Whether its result follows from the key's record alone, and not from its time or from other keys.
  var isPredictable: Bool {
    switch content {
    case .patch(let write): !write.patch.isEmpty
    case .operations(let operations): operations.allSatisfy { $0.type == .counter }
    case .value, .delete: false
    }
  }
}

extension Entry {
  /// The revision that the key must have for the entry to apply. Nil if any will do.
  func plannedRevision(of key: StateKey) -> Revision? {
    guard case .write(_, let terms) = action else { return nil }
    return terms.checks.first { $0.key == key }?.revision ?? writes.first { $0.key == key }?.condition
  }
}

extension SwarmState {
  /// Nil if the entry would be refused, or would leave the key as it is.
  fileprivate func record(_ before: KeyRecord, after entry: Entry, as write: PrecedingWrite, agents: inout Agents)
    -> KeyRecord?
  {
    guard let planned = entry.plannedRevision(of: write.key) else { return nil }
    var table = StateTable()
    let slot = table.keys.insert(before, id: write.key, revision: planned)
    var transaction = Transaction(
      epoch: epoch, revision: write.revision, timestamp: nextTimestamp, author: agents.index(of: entry.author),
      authorName: entry.author)
    (transaction.rules, transaction.isCopyEdit) = (entry.rules, entry.action.copyEdit != nil)
    let own = entry.writes.filter { $0.key == write.key }
    guard (try? table.apply(own, in: &transaction, settings: settings.settings, agents: agents)) != nil,
      !table.commit(&transaction, agents: agents).isEmpty
    else { return nil }
    return table.keys[slot].record
  }

  /// Refuses an entry that was planned after other writes than those that the journal has.
  func require(_ preceding: [PrecedingWrite]) throws(StateRefusal) {
    for write in preceding {
      let known = agents.number(of: write.author).flatMap { remembered[.init(agent: $0, id: write.id)] }
      guard known?.revision == write.revision else { throw .changedSincePlanned(write.key) }
    }
  }
}

// MARK: - Binary form

extension PrecedingWrite {
  func encode(into writer: inout ByteWriter) {
    KeyRevision(key: key, revision: revision).encode(into: &writer)
    writer.string(author.name.string)
    writer.fixed64(id.high)
    writer.fixed64(id.low)
  }

  static func decode(from reader: inout ByteReader) throws(DecodingFailure) -> PrecedingWrite {
    let (place, author) = (try KeyRevision.decode(from: &reader), try reader.agent("preceding.author"))
    let id = CommandID(high: try reader.fixed64("preceding.id"), low: try reader.fixed64("preceding.id"))
    return PrecedingWrite(key: place.key, revision: place.revision, author: author, id: id)
  }
}
