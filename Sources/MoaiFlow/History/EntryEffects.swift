import MoaiCRDT

/// A key, agent, task or kind of entry whose history can be listed.
enum HistorySubject: Sendable {
  case key(StateKey)
  case agent(AgentID)
  case task(TaskID)
  case kind(LogFilter.Kind)
  /// The entries that wrote a key and left its value as it was.
  case unchangedKey(StateKey)

  var bytes: [UInt8] {
    switch self {
    case .key(let key): [1] + key.name.string.utf8
    case .agent(let agent): [2] + agent.name.string.utf8
    case .task(let task): [3] + task.bytes
    case .kind(let kind): [4] + kind.rawValue.utf8
    case .unchangedKey(let key): [5] + key.name.string.utf8
    }
  }
}

/// What an entry did to keys, agents and tasks.
///
/// It is captured on the write path, so it only keeps references. ``records(about:)`` does the encoding later.
struct EntryEffects: Sendable {
  let revision: Revision
  let chain: UInt64
  private let author: AgentID
  /// The agent that the entry declared failed, recovered or retired, if that is not its author.
  private var otherAgent: AgentID?
  private let outcome: Outcome
  private var sendsMessages = false
  private var changes: [(key: StateKey, change: HistoryPage.Change)] = []
  /// The indices of the changes that are large enough to be left in the journal.
  private var large: [Int] = []
  /// The entry's writes, if there is such a change.
  private var writes: [KeyWrite] = []
  private var unchangedKeys: [StateKey] = []
  private let timestamp: Timestamp
  private var tasks: [(task: TaskID, event: TaskHistoryPage.Event)] = []
  /// An estimate of the memory that it retains.
  private(set) var bytes = 256

  /// - Parameter state: the state that applying the entry produced.
  init(_ entry: Entry, _ applied: SwarmState.Applied, in state: borrowing SwarmState) {
    (revision, chain, author, outcome) = (state.revision, state.chain, entry.author, applied.outcome)
    timestamp = applied.timestamp
    unchangedKeys = applied.unchangedKeys(of: entry)
    bytes += 64 * unchangedKeys.count
    var rewind: RewindTarget?
    var isTaskCommand = false
    switch entry.command {
    case .agent(let command) where command.agent != author: otherAgent = command.agent
    case .state(.rewind(let command)): rewind = command.target
    case .task(let command, _): (isTaskCommand, sendsMessages) = (true, !command.messages.isEmpty)
    case .message(.send, _): sendsMessages = true
    default: break
    }
    var patches: [StateKey: PatchWrite] = [:]
    switch entry.action {
    case .write:
      // A refused write has made no patch, but a deadline may have changed its key in the same entry.
      guard !applied.outcome.isRepeat, (try? applied.outcome.accepted()) != nil else { break }
      for write in entry.writes { patches[write.key] = write.document }
    case .approval: for write in applied.decidedWrites?.writes ?? [] { patches[write.key] = write.document }
    case .command, .conflict, .copies, .settingsChange, .failedCheck, .failedBound, .questionPrune, .submission,
      .selectiveClaim, .erasure,
      .notificationClaim,
      .agentSweep:
      break
    }
    for change in applied.changes {
      let header = state.state.keys.slot(of: change.key).map { state.state.keys[$0].record.header }
      let isAuthors = change.agent == author
      let isWhole = if case .value = change.content { true } else { false }
      var item = HistoryPage.Change(
        revision: revision, agent: change.agent, via: isAuthors ? entry.via : nil, timestamp: change.timestamp,
        type: change.type, version: header?.version ?? 0,
        isCreation: isWhole && !state.state.replacedKeys.contains(change.key),
        content: change.content, rewind: isAuthors ? rewind : nil)
      if case .operations = change.content, !patches.isEmpty, let write = patches[change.key] {
        item.content = .operations([])
        item.documentPatch = write.patch
        item.combined = write.report.combined
        bytes += item.combined.reduce(0) { $0 + $1.value.encodedSize }
      }
      changes.append((change.key, item))
      let size = item.documentPatch?.approximateSize ?? change.approximateSize
      if size >= JournalContent.threshold { large.append(changes.count - 1) }
      bytes += 128 + size
    }
    if !large.isEmpty { writes = entry.writes }
    var seen: Set<TaskID> = []
    for task in state.tasks.touched where state.tasks.touched.count == 1 || seen.insert(task).inserted {
      guard let record = state.tasks[task] else { continue }
      let event = TaskHistoryPage.Event(
        revision: revision, time: state.time, agent: isTaskCommand ? author : .journal, state: record.state,
        attempt: Int(record.attempt), holder: record.lease?.agent)
      tasks.append((task, event))
      bytes += 128
    }
  }

  /// One record per subject.
  ///
  /// - Parameter wanted: the only subject to return, or nil for all.
  func records(about wanted: HistorySubject? = nil) -> [HistoryRecord] {
    var records: [HistoryRecord] = []
    let only = wanted?.bytes
    func add(_ subject: HistorySubject, _ encode: (inout ByteWriter) -> Void) {
      let name = subject.bytes
      guard only == nil || only == name else { return }
      var writer = ByteWriter(reservingCapacity: 64)
      encode(&writer)
      records.append(HistoryRecord(subject: name, revision: revision, detail: writer.bytes))
    }
    for agent in [author, otherAgent] {
      guard let agent else { continue }
      add(.agent(agent)) { writer in
        writer.bool(outcome.isRepeat)
        outcome.encode(into: &writer)
      }
    }
    var changes = changes
    let writes = Dictionary(grouping: writes, by: \.key)
    for index in large {
      let (key, change) = changes[index]
      guard only == nil || only == HistorySubject.key(key).bytes else { continue }
      changes[index].change.journalContent = JournalContent(of: change, in: writes[key] ?? [])
    }
    if changes.count == 1 {
      add(.key(changes[0].key)) { changes[0].change.encode(into: &$0) }
    } else {
      // A key changes twice if it expires and the same entry writes it again.
      for (key, group) in Dictionary(grouping: changes, by: \.key) {
        add(.key(key)) { writer in for item in group { item.change.encode(into: &writer) } }
      }
    }
    for key in unchangedKeys { add(.unchangedKey(key)) { $0.timestamp(timestamp) } }
    for (task, event) in tasks { add(.task(task)) { event.encode(into: &$0) } }
    if outcome.isConflict { add(.kind(.conflict)) { _ in } }
    if sendsMessages, !outcome.isRepeat, (try? outcome.accepted()) != nil { add(.kind(.message)) { _ in } }
    return records
  }
}

extension SwarmState.Applied {
  /// The keys that the entry wrote without a visible change.
  fileprivate func unchangedKeys(of entry: Entry) -> [StateKey] {
    if case .state(let outcome) = outcome.result, outcome.onlyKey?.changed == true { return [] }
    guard hasWritten else { return [] }
    let changed = Set(changes.lazy.map(\.key))
    return (decidedWrites?.writes.stateKeys ?? entry.stateKeys).filter { !changed.contains($0) }
  }
}

// MARK: - The binary form of records

extension HistoryRecord {
  /// The changes in a key's record, oldest first.
  func changes() throws(DecodingFailure) -> [HistoryPage.Change] {
    var reader = ByteReader(detail)
    var changes: [HistoryPage.Change] = []
    while !reader.isAtEnd { changes.append(try HistoryPage.Change(from: &reader, revision: revision)) }
    return changes
  }

  /// The outcome in an agent's record.
  func outcome() throws(DecodingFailure) -> Outcome {
    var reader = ByteReader(detail)
    let isRepeat = try reader.bool("history.repeat")
    var outcome = try Outcome(from: &reader)
    outcome.isRepeat = isRepeat
    return outcome
  }

  /// The event in a task's record.
  func taskEvent() throws(DecodingFailure) -> TaskHistoryPage.Event {
    var reader = ByteReader(detail)
    let (time, agent) = (try reader.signed("history.time"), try reader.agent("history.agent"))
    guard let state = TaskState(rawValue: try reader.string("history.state", limit: 32)) else {
      throw reader.failure(.malformed("must be the state of a task"), "history.state")
    }
    return TaskHistoryPage.Event(
      revision: revision, time: time, agent: agent, state: state,
      attempt: Int(clamping: try reader.varint("history.attempt")),
      holder: try reader.bool("history.holder") ? try reader.agent("history.holder") : nil)
  }
}

extension TaskHistoryPage.Event {
  fileprivate func encode(into writer: inout ByteWriter) {
    writer.signed(time)
    writer.string(agent.name.string)
    writer.string(state.rawValue)
    writer.count(attempt)
    writer.bool(holder != nil)
    if let holder { writer.string(holder.name.string) }
  }
}

extension HistoryPage.Change {
  fileprivate func encode(into writer: inout ByteWriter) {
    writer.string(agent.name.string)
    writer.bool(via != nil)
    if let via { writer.string(via.name.string) }
    writer.timestamp(timestamp)
    writer.byte(type.tag)
    writer.signed(version)
    writer.byte((isCreation ? 1 : 0) | (combined.isEmpty ? 0 : 2))
    if !combined.isEmpty { writer.list(combined) { $0.encode(into: &$1) } }
    switch content {
    case _ where journalContent != nil:
      writer.byte(4)
      journalContent?.encode(into: &writer)
    case _ where documentPatch != nil:
      writer.byte(3)
      documentPatch?.encode(into: &writer)
    case .deleted: writer.byte(0)
    case .value(let value):
      writer.byte(1)
      value.encode(into: &writer)
    case .operations(let operations):
      writer.byte(2)
      writer.operations(operations)
    }
    writer.bool(rewind != nil)
    rewind?.encode(into: &writer)
  }

  fileprivate init(from reader: inout ByteReader, revision: Revision) throws(DecodingFailure) {
    self.revision = revision
    agent = try reader.agent("history.agent")
    via = try reader.bool("history.via") ? try reader.agent("history.via") : nil
    timestamp = try reader.timestamp("history.timestamp")
    type = try reader.type("history.crdt_type")
    version = try reader.signed("history.version")
    let flags = try reader.byte("history.created")
    guard flags < 4 else { throw reader.failure(.malformed("\(flags) has unknown flags"), "history.created") }
    isCreation = flags & 1 != 0
    if flags & 2 != 0 { combined = try reader.combinedChanges("history.combined") }
    switch try reader.byte("history.content") {
    case 0: content = .deleted
    case 1: content = .value(try StateValue(from: &reader))
    case 2: content = .operations(try reader.operations())
    case 3:
      content = .operations([])
      documentPatch = try DocumentPatch(from: &reader)
    case 4:
      content = .operations([])
      journalContent = try JournalContent(from: &reader)
    case let tag: throw reader.failure(.malformed("\(tag) is not a kind of change"), "history.content")
    }
    rewind = try reader.bool("history.rewind") ? try RewindTarget(from: &reader) : nil
  }
}
