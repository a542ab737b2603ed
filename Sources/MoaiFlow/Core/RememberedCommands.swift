import MoaiCRDT

/// The outcomes of recent commands by (agent, id): what makes a retry, an `Idempotency-Key` and an engine that
/// delivers twice the same thing.
///
/// Part of the state, so every hub and every replay remembers the same ones: the newest `perAgent` of each agent that fit
/// into `bytesPerAgent`, none longer than `window` milliseconds of journal time. A command sent again later than that
/// applies again. Outcomes stay whole, however large: a repeat is told what was done, not only that it was.
struct RememberedCommands: Sendable {
  /// Raising it lengthens the time in which a busy agent may retry, at about 80 bytes an id.
  static let perAgent = 10_000
  /// What the outcomes may take. It is reached by commands of many keys only, at about 20 bytes a key: the newest 400 of
  /// 1,000 keys each. The newest command is remembered whatever it takes.
  static let bytesPerAgent = 8 << 20
  static let window: Int64 = 24 * 60 * 60 * 1000

  struct Key: Sendable {
    let agent: AgentIndex
    let id: CommandID
    /// Worked out once: each command is looked for, and then remembered.
    let mark: UInt32

    init(agent: AgentIndex, id: CommandID) {
      (self.agent, self.id, mark) = (agent, id, id.mark)
    }
  }

  /// By agent index: looking an agent's memory up takes no hashing.
  private var memories: [AnswerQueue] = []
  /// The revisions of commands that the last checkpoint holds and the memory does not any more.
  private var removed: [Revision] = []
  /// Commands that the last checkpoint holds in a form that is not written any more; the next one has them anew.
  private var outdated: [Key] = []
  /// Commands whose answers were redacted since the last checkpoint.
  private var redacted: [Key] = []
  /// Whether other processes save checkpoints, too. Then any command may be in the newest one, and has to be taken out of the next.
  var isShared = false
  /// Those of which only is known that they were there.
  var spent = SpentCommands()
  /// From a checkpoint that is being read.
  private var loaded: [(key: Key, remembered: RememberedAnswer)] = []

  subscript(key: Key) -> RememberedAnswer? {
    Int(key.agent) < memories.count ? memories[Int(key.agent)][key.id, mark: key.mark] : nil
  }

  /// Whether the entry at `revision` is one of an agent's remembered commands.
  func contains(revision: Revision, by agent: AgentIndex) -> Bool {
    Int(agent) < memories.count && memories[Int(agent)].contains(revision: revision)
  }

  func hasCommands(of agent: AgentIndex) -> Bool { Int(agent) < memories.count && memories[Int(agent)].count > 0 }

  var count: Int { memories.reduce(0) { $0 + $1.count } }

  /// Remembers an outcome and forgets the agent's oldest ones beyond the limits. Amortised O(1).
  mutating func remember(_ remembered: consuming RememberedAnswer, as key: Key, deadlines: inout Deadlines) {
    append(remembered, as: key, deadlines: &deadlines)
    while memories[Int(key.agent)].isOverfull { forgetOldest(of: key.agent) }
  }

  private mutating func append(_ remembered: consuming RememberedAnswer, as key: Key, deadlines: inout Deadlines) {
    let agent = Int(key.agent)
    while memories.count <= agent { memories.append(AnswerQueue()) }
    memories[agent].append(remembered, id: key.id, mark: key.mark)
    if memories[agent].count == 1 { scheduleForgetting(of: key.agent, deadlines: &deadlines) }
  }

  /// Forgets what has left the window. Called by the agent's deadline, which may be earlier than its oldest command's.
  mutating func expire(_ agent: AgentIndex, at now: Int64, deadlines: inout Deadlines) {
    while let oldest = memories[Int(agent)].oldest, oldest.endOfWindow <= now {
      forgetOldest(of: agent)
    }
    scheduleForgetting(of: agent, deadlines: &deadlines)
  }

  /// Lets go of what was answered to writes up to `horizon`; that they were done stays known for as long as it would have
  /// been (rule §4.11). Looks at every command that is remembered.
  mutating func spendWrites(upTo horizon: Revision, deadlines: inout Deadlines) {
    spend(upTo: horizon, deadlines: &deadlines, where: \.isOfWrite)
  }

  mutating func spend(upTo horizon: Revision, deadlines: inout Deadlines, where matches: (RememberedAnswer) -> Bool) {
    var fingerprints: [UInt64] = []
    var until = Int64.min
    for agent in AgentIndex(0)..<AgentIndex(memories.count) {
      let gone = memories[Int(agent)].remove(upTo: horizon, where: matches)
      guard !gone.isEmpty else { continue }
      for command in gone where isShared || command.isSaved { removed.append(command.remembered.revision) }
      for command in gone.suffix(SpentCommands.perAgent) {
        fingerprints.append(SpentCommands.fingerprint(of: command.id, by: agent))
        until = max(until, command.remembered.endOfWindow)
      }
      scheduleForgetting(of: agent, deadlines: &deadlines)
    }
    spent.add(fingerprints, until: until, at: horizon)
    scheduleForgettingOfSpent(&deadlines)
  }

  /// Removes the quoted values from the answers between two revisions.
  mutating func redact(after start: Revision, upTo end: Revision) {
    for agent in memories.indices {
      redacted += memories[agent].redact(after: start, upTo: end).map { Key(agent: AgentIndex(agent), id: $0) }
    }
  }

  mutating func noteSpentSaved(at horizon: Revision) { spent.noteSaved(at: horizon) }

  mutating func expireSpent(at now: Int64, deadlines: inout Deadlines) {
    spent.expire(at: now)
    scheduleForgettingOfSpent(&deadlines)
  }

  func scheduleForgettingOfSpent(_ deadlines: inout Deadlines) {
    deadlines.set(.forgetSpentCommands, at: spent.nextEnd)
  }

  private mutating func forgetOldest(of agent: AgentIndex) {
    let (revision, isSaved) = memories[Int(agent)].removeOldest()
    if isShared || isSaved { removed.append(revision) }
  }

  private func scheduleForgetting(of agent: AgentIndex, deadlines: inout Deadlines) {
    deadlines.set(.forgetCommands(agent), at: memories[Int(agent)].oldest?.endOfWindow)
  }
}

// MARK: - Checkpoint

extension RememberedCommands: CheckpointedTable {
  static let numbers = [CheckpointTable.commandsByID, CheckpointTable.commands]
  static let name = "commands"

  var recordCount: Int { loaded.isEmpty ? count : loaded.count }

  /// What to go back to if a checkpoint is not saved.
  struct Changes: Sendable {
    fileprivate let removed: [Revision]
    fileprivate let outdated: [Key]
    fileprivate let redacted: [Key]
    fileprivate let savedBefore: [Int]
  }

  mutating func save(into checkpoint: inout CheckpointDraft) -> Changes {
    defer { (removed, outdated) = ([], []) }
    let changes = Changes(removed: removed, outdated: outdated, redacted: redacted, savedBefore: memories.map(\.saved))
    for key in exchange(&redacted, with: []) {
      guard let command = self[key], memories[Int(key.agent)].isSaved(command) else { continue }
      checkpoint.put(CheckpointTable.commands, command.revision.bytes, command.encoded(as: key))
    }
    for agent in memories.indices {
      for (id, command) in memories[agent].items(from: memories[agent].saved) {
        let bytes = command.encoded(as: Key(agent: AgentIndex(agent), id: id))
        checkpoint.put(CheckpointTable.commands, command.revision.bytes, bytes)
      }
      memories[agent].saved = memories[agent].next
    }
    for revision in removed { checkpoint.remove(CheckpointTable.commands, revision.bytes) }
    for key in outdated { checkpoint.remove(CheckpointTable.commandsByID, key.bytes) }
    return changes
  }

  mutating func restore(_ changes: Changes) {
    for (agent, saved) in changes.savedBefore.enumerated() { memories[agent].saved = saved }
    for agent in changes.savedBefore.count..<memories.count { memories[agent].saved = 0 }
    removed.append(contentsOf: changes.removed)
    outdated.append(contentsOf: changes.outdated)
    redacted.append(contentsOf: changes.redacted)
  }

  mutating func markAllChanged() {
    (removed, outdated) = ([], [])
    for agent in memories.indices { memories[agent].saved = 0 }
  }

  mutating func load(
    _ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading
  ) throws(DecodingFailure) {
    if position.table == CheckpointTable.commandsByID {
      var id = ByteReader(position.id)
      let key = try Key(from: &id, agents: reading.agents)
      try id.finish("commands.id")
      outdated.append(key)
      loaded.append((key, try RememberedAnswer(from: &reader)))
    } else {
      let key = try Key(from: &reader, agents: reading.agents)
      let command = try RememberedAnswer(from: &reader)
      guard outdated.isEmpty, position.id == command.revision.bytes else {
        throw reader.failure(.malformed("a command cannot have revision \(command.revision) here"), "commands.id")
      }
      loaded.append((key, command))
    }
  }

  /// Takes all of them, also those of a version that had other limits.
  mutating func finishLoading(_ reading: inout CheckpointReading) throws(DecodingFailure) {
    for (key, remembered) in loaded.sorted(by: { $0.remembered.revision < $1.remembered.revision }) {
      guard self[key] == nil else {
        throw DecodingFailure(.malformed("a command appears twice"), field: "checkpoint.commands", offset: 0)
      }
      append(remembered, as: key, deadlines: &reading.deadlines)
    }
    loaded = []
    // Those in a form that is not written any more come anew with the next checkpoint.
    if outdated.isEmpty { for agent in memories.indices { memories[agent].saved = memories[agent].next } }
    scheduleForgettingOfSpent(&reading.deadlines)
  }
}

extension RememberedCommands.Key {
  fileprivate var bytes: [UInt8] {
    var writer = ByteWriter(reservingCapacity: 20)
    encode(into: &writer)
    return writer.bytes
  }

  fileprivate func encode(into writer: inout ByteWriter) {
    for byte in [UInt8].bigEndian(agent) { writer.byte(byte) }
    writer.fixed64(id.high)
    writer.fixed64(id.low)
  }

  fileprivate init(from reader: inout ByteReader, agents: Agents) throws(DecodingFailure) {
    var agent: UInt32 = 0
    for _ in 0..<4 { agent = agent << 8 | UInt32(try reader.byte("commands.agent")) }
    guard agents.contains(UInt64(agent)) else {
      throw reader.failure(.malformed("the agent is unknown"), "commands.agent")
    }
    let high = try reader.fixed64("commands.id")
    self.init(agent: agent, id: CommandID(high: high, low: try reader.fixed64("commands.id")))
  }
}

extension RememberedAnswer {
  fileprivate func encoded(as key: RememberedCommands.Key) -> [UInt8] {
    var writer = ByteWriter(reservingCapacity: 68)
    key.encode(into: &writer)
    writer.fixed64(requestHash)
    writer.signed(time)
    encodeOutcome(into: &writer)
    return writer.bytes
  }

  fileprivate init(from reader: inout ByteReader) throws(DecodingFailure) {
    let requestHash = try reader.fixed64("commands.request_hash")
    let time = try reader.signed("commands.time")
    self.init(requestHash: requestHash, outcome: try Outcome(from: &reader), time: time)
  }
}
