import MoaiCRDT

/// A whole swarm at one revision: everything that its journal says, and nothing else.
///
/// A pure value: no clock, no I/O, no randomness. The same entries give the same state, outcomes and chain hash on
/// every hub and at every replay.
package struct SwarmState: Sendable {
  package let epoch: Epoch
  /// Those that it had before.
  package var pastEpochs: [PastEpoch] = []
  /// The last entry applied.
  package private(set) var revision: Revision = 0
  /// Journal time in milliseconds since 1970: the greatest append time so far. It never goes back.
  package private(set) var time: Int64 = 0
  /// A hash over all entries so far, their outcomes and what they changed. Two hubs, or a hub and a replay, that
  /// differ anywhere differ here. It detects faults; it is no defence against a forger.
  package private(set) var chain: UInt64
  /// The greatest timestamp of a write so far.
  private(set) var lastTimestamp = Timestamp(milliseconds: 0)

  var agents = Agents()
  var state = StateTable()
  var settings = SettingsTable()
  var remembered = RememberedCommands()
  var deadlines = Deadlines()
  var replicas = ReplicaTable()
  var roster = AgentTable()
  var tasks: TaskTable
  var mail: MailTable
  var proposals: ProposalTable
  var reservations = ReservationTable()
  var questions = QuestionTable()
  var conflicts = ConflictTable()
  var copies = CopyTable()
  var unchangedWrites = UnchangedWrites()
  var ghosts = GhostTable()
  var held = HeldValueTable()
  /// How the agents are linked; nil: nobody has asked since that may have changed.
  var links: Topology?
  /// What the entry did to proposals, and what a decision of it wrote.
  var consensusNews: [ConsensusNews] = []
  var decidedWrites: DecidedWrites?
  var horizon = Horizon()
  private var buffers = TransactionBuffers()
  /// What the last entry changed, as the chain hash takes it.
  private var changesDigest: UInt64 = 0

  package init(epoch: Epoch, limits: TableLimits = TableLimits()) {
    self.epoch = epoch
    tasks = TaskTable(limits)
    mail = MailTable(limits)
    proposals = ProposalTable(limits)
    chain = epoch.rawValue
  }

  /// Applies the next entry: fires what is due, then decides, then remembers.
  ///
  /// `payloadHash` is the hash of the entry's bytes as the journal keeps them.
  package mutating func apply(
    _ entry: Entry, revision: Revision, appendedAt: Int64, payloadHash: UInt64
  ) -> Applied {
    precondition(revision == self.revision + 1, "entries apply in order, without gaps")
    self.revision = revision
    if revision == 1 { settings.begin(isLargeSwarm: entry.rules.contains(.startsLargeSwarm)) }
    if held.since == nil, entry.rules.contains(.keepsHeldValues) { held.since = revision }
    prolongLeases(by: entry, appendedAt: appendedAt)
    time = max(time, appendedAt)
    tasks.lost.beginEntry()
    (tasks.feedsClaims, tasks.hasNewEnd) = (false, false)
    if !tasks.touched.isEmpty { tasks.touched = [] }
    if !state.replacedKeys.isEmpty { state.replacedKeys = [] }
    if !state.losses.isEmpty { state.losses = [] }
    if !copies.touched.isEmpty { copies.touched = [] }
    mail.arrivals = []
    (consensusNews, decidedWrites) = ([], nil)
    reservations.hasFreed = false
    letGo(by: entry)
    let expired = fireDeadlines()
    followTasks(after: entry)
    let author = agents.index(of: entry.author)
    let timestamp = nextTimestamp
    let key = RememberedCommands.Key(agent: author, id: entry.id)
    var (changes, event): ([StateChange], AgentEvent?) = (expired.changes, nil)
    let outcome: Outcome
    var mayHoldValues = false
    if let known = self.outcome(of: key, requestHash: entry.requestHash) {
      outcome = known
    } else if case .agent(.fail) = entry.command, entry.delay(appendedAt: appendedAt) != nil {
      // The outage that delayed the verdict may also have kept the agent's heartbeats from its writer.
      outcome = Outcome(revision: revision, result: .agent(.unchanged))
    } else if expired.slots.isEmpty, entry.scope == nil, case .command(let command) = entry.action,
      let write = PlainWrite(command),
      let result = execute(write, author: author, timestamp: timestamp, changes: &changes)
    {
      remembered.remember(
        .init(requestHash: entry.requestHash, result: result, revision: revision, time: time), as: key,
        deadlines: &deadlines)
      outcome = Outcome(revision: revision, result: .state(StateOutcome(result)))
      if !result.changed, write.type == .map { noteUnchangedWrites(of: entry, after: outcome.result) }
    } else {
      let (result, own) = execute(entry, author: author, timestamp: timestamp, expired: expired.slots, event: &event)
      if let scope = entry.scope { noteHandler(of: entry, in: scope, after: result) }
      followTasks(after: entry)
      changes = changes.isEmpty ? own : changes + own
      outcome = Outcome(revision: revision, result: result)
      if let edit = entry.action.copyEdit { decide(edit, after: result) }
      noteUnchangedWrites(of: entry, after: result)
      mayHoldValues = result.facet?.hasWritten == true
      if !state.losses.isEmpty { assignLosses(after: entry.action.copyEdit) }
      // A delta that came out of order, and a patch or verdict that was overtaken, are sent again under the same ID.
      if !result.isReplicaRefusal, !result.lacksPlan, !(result.isOvertaken && entry.isReplannedUnderSameID) {
        remembered.remember(
          .init(requestHash: entry.requestHash, outcome: outcome, time: time), as: key, deadlines: &deadlines)
      }
    }
    if !held.rows.isEmpty { followHeldKeys(after: changes, of: entry) }
    if !tasks.touched.isEmpty { tasks.updateStuck(from: tasks.touched) }
    if mayHoldValues { keepHeldValues(of: entry) }
    if !copies.records.isEmpty { markCopies(ofKeysDeletedBy: changes) }
    if settings.deletesIdleKeys, entry.renewsKeys, !outcome.isRepeat { renewKeys(after: outcome.result) }
    extendChain(payloadHash: payloadHash, appendedAt: appendedAt, outcome: outcome)
    return Applied(
      outcome: outcome, author: entry.author, timestamp: timestamp, decidedWrites: decidedWrites,
      events: events(of: outcome, event, changes))
  }

  /// Moves to a later entry, in a replay of one key that leaves out the others.
  mutating func skip(to revision: Revision) { self.revision = revision }

  /// The outcome that a command id has already, if it is remembered.
  package func outcome(of id: CommandID, by agent: AgentID, requestHash: UInt64) -> Outcome? {
    guard let author = agents.number(of: agent) else { return nil }
    return outcome(of: .init(agent: author, id: id), requestHash: requestHash)
  }

  private func outcome(of key: RememberedCommands.Key, requestHash: UInt64) -> Outcome? {
    guard let first = remembered[key] else {
      return remembered.spent.horizon(behind: key.id, by: key.agent)
        .map { Outcome(revision: 0, result: .refused(.journal(.answerTrimmed(horizon: $0)))) }
    }
    guard first.requestHash == requestHash else { return Outcome(revision: 0, result: .refused(.idempotencyMismatch)) }
    var outcome = first.outcome
    outcome.isRepeat = true
    return outcome
  }

  /// Does what is due, and returns the keys that went by it.
  private mutating func fireDeadlines() -> (slots: Set<Int>, changes: [StateChange]) {
    var idle: [Int] = []
    while let due = deadlines.popDue(at: time) {
      switch due {
      case .forgetCommands(let agent): remembered.expire(agent, at: time, deadlines: &deadlines)
      case .forgetSpentCommands: remembered.expireSpent(at: time, deadlines: &deadlines)
      case .deleteIdleKey(let slot): if isIdle(slot) { idle.append(slot) }
      case .closeReplica(let slot): closeIfIdle(slot)
      case .moveTask(let task): tasks.move(task, moment(), &deadlines)
      case .giveUpTask(let task): tasks.giveUp(task, moment(), &deadlines)
      case .endWait(let wait): tasks.steps.toReview.append(wait)
      case .endReservation(let id): reservations.expire(id, at: time, &deadlines)
      case .openLimits, .forgetStarts: tasks.advanceLimits(to: time, &deadlines)
      case .settleProposal, .settleQuestion: preconditionFailure("a settlement is an entry of its own")
      }
    }
    return idle.isEmpty ? ([], []) : (Set(idle), deleteIdle(idle))
  }

  /// - Returns: nil: nothing was done, and the entry has to go the long way.
  private mutating func execute(
    _ write: PlainWrite, author: AgentIndex, timestamp: Timestamp, changes: inout [StateChange]
  ) -> KeyResult? {
    let origin = PlainWrite.Origin(
      author: author, revision: revision, timestamp: timestamp,
      dot: Dot(journal: epoch, revision: revision, operation: 0))
    guard let slot = state.apply(write, from: origin, settings: settings.settings, agents: agents) else { return nil }
    lastTimestamp = timestamp
    var hash = StableHash()
    state.digest(slot, into: &hash)
    digest(hash, of: [slot])
    let (last, version) = (state.keys[slot].revision, state.keys[slot].record.header.version)
    if last == revision { changes = [state.change(of: slot, .operations(write.operations), agents: agents)] }
    return KeyResult(key: write.key, revision: last, version: version, changed: last == revision, overwrote: [])
  }

  private mutating func execute(
    _ entry: Entry, author: AgentIndex, timestamp: Timestamp, expired: Set<Int>, event: inout AgentEvent?
  ) -> (Outcome.Result, [StateChange]) {
    if case .state(.rewind(let rewind)) = entry.command {
      for agent in rewind.agents { _ = agents.index(of: agent) }
    }
    var transaction = Transaction(
      epoch: epoch, revision: revision, timestamp: timestamp, author: author, authorName: entry.author,
      horizon: horizon.revision, offline: offline(entry.command), reusing: takeBuffers())
    transaction.touchedBefore = expired
    transaction.rules = entry.rules
    transaction.isCopyEdit = entry.action.copyEdit != nil
    defer { buffers = transaction.releaseBuffers() }
    do {
      if let edit = entry.action.copyEdit { try admit(edit, of: entry) }
      if let scope = entry.scope { try admit(entry, in: scope) }
      if let id = entry.action.settles, conflicts[id] == nil { throw DocumentRefusal.unknownConflict(id) }
      switch entry.action {
      case .failedCheck(let key, let path): throw DocumentRefusal.checkFailed(key, path)
      case .failedBound(let key, let path, let current): throw DocumentRefusal.outOfBounds(key, path, current: current)
      case .questionPrune(let time):
        return (.task(.pruned(count: pruneDecisions(endedBy: time, rules: entry.rules))), [])
      case .approval(let command, let plan):
        try state.require(plan.premises)
        return try execute(command, of: entry, in: &transaction, expired: expired, event: &event)
      case .command(let command), .submission(let command, _), .selectiveClaim(let command, _):
        return try execute(command, of: entry, in: &transaction, expired: expired, event: &event)
      case .write(let command, let terms):
        for id in terms.followers where conflicts[id] == nil { throw DocumentRefusal.unknownConflict(id) }
        try require(terms.preceding)
        try state.require(terms.checks)
        if let change = terms.held { try requirePremise(of: change, for: entry.writes) }
        let effects = try terms.effects.flatMap { try admit($0, of: command, in: entry) }
        transaction.verdicts = terms.verdicts
        let (result, changes) = try execute(command, of: entry, in: &transaction, expired: expired, event: &event)
        if let effects { apply(effects, of: entry) }
        if let first = terms.settles, !result.isRefusal {
          for id in [first] + terms.followers {
            endGhosts(ofKept: id, after: changes)
            conflicts.remove(id)
          }
        }
        return (result, changes)
      case .settingsChange(let command, let replaced):
        guard settings.settings.fingerprint == replaced else { throw SettingsRefusal.changedMeanwhile }
        return try execute(command, of: entry, in: &transaction, expired: expired, event: &event)
      case .conflict(let conflict): throw try record(conflict, by: entry.author, in: &transaction)
      case .copies(let command, _): try apply(command, by: entry.author)
      case .erasure(let erasure): try horizon.move(to: erasure.horizon, by: revision)
      case .agentSweep: apply(agentSweep(at: time))
      case .notificationClaim: break
      }
      return (.journal, [])
    } catch let refusal as any FacetRefusal {
      rollBack(transaction)
      return (.refused(refusal.refusal), [])
    } catch {
      preconditionFailure("a facet throws nothing but refusals: \(error)")
    }
  }

  private mutating func execute(
    _ command: Command, of entry: Entry, in transaction: inout Transaction, expired: Set<Int>, event: inout AgentEvent?
  ) throws -> (Outcome.Result, [StateChange]) {
    let author = transaction.author
    let timestamp = transaction.timestamp
    switch command {
    case .state(.write(let writes)):
      let written = try state.apply(writes, in: &transaction, settings: settings.settings, agents: agents)
      let changes = state.commit(&transaction, agents: agents)
      lastTimestamp = timestamp
      digest(transaction)
      return (.state(state.outcome(of: writes, applied: written, at: revision, expired: expired)), changes)
    case .state(.rewind(let rewind)):
      try state.apply(
        rewind, in: &transaction, settings: settings.settings, agents: agents, pastEpochs: pastEpochs.rewound)
      let changes = state.commit(&transaction, agents: agents)
      lastTimestamp = timestamp
      digest(transaction)
      return (.state(state.outcome(of: rewind, at: revision)), changes)
    case .settings(let command):
      try settings.apply(command, rules: entry.rules)
      links = nil
      tasks.replaceLimits(with: settings.settings.taskLimits, at: time, &deadlines)
      scheduleIdleKeys()
      scheduleReplicas()
      return (.settings, [])
    case .replica(let command):
      let (outcome, changes) = try apply(command, by: entry, author: author, in: &transaction)
      if !changes.isEmpty { digest(transaction) }
      return (.replica(outcome), changes)
    case .agent(let command):
      return (.agent(try apply(command, by: entry, event: &event)), [])
    case .task(let command, let epoch):
      let (result, changes) = try apply(command, of: epoch, by: entry, in: &transaction, expired: expired)
      if entry.numbersTasks { tasks.numberTasks(addedAt: revision) }
      if !changes.isEmpty || !command.writes.isEmpty {
        lastTimestamp = timestamp
        digest(transaction)
      }
      return (result, changes)
    case .message(let command, let epoch): return (.message(try apply(command, of: epoch, by: entry)), [])
    case .consensus(let command, let epoch):
      let (outcome, changes) = try apply(command, of: epoch, by: entry, in: &transaction, expired: expired)
      if decidedWrites != nil {
        lastTimestamp = timestamp
        digest(transaction)
      }
      return (.consensus(outcome), changes)
    case .reservation(let command, let epoch):
      return (.reservation(try apply(command, of: epoch, by: entry.author)), [])
    case .question(let command, let epoch):
      let (outcome, changes) = try apply(command, of: epoch, by: entry, in: &transaction, expired: expired)
      if decidedWrites != nil {
        lastTimestamp = timestamp
        digest(transaction)
      }
      return (.question(outcome), changes)
    case .journal(let command):
      try apply(command)
      return (.journal, [])
    }
  }

  private mutating func apply(_ command: JournalCommand) throws(JournalRefusal) {
    switch command {
    case .tick, .skip: break
    case .resumed(let after): try noteResumption(after: after)
    case .trim(let to): try horizon.move(to: to, by: revision)
    }
  }

  /// The timestamp of a write of this entry (rule §1.6).
  var nextTimestamp: Timestamp { max(Timestamp(milliseconds: time), lastTimestamp.successor) }

  /// Notes what the entry changed for the chain hash, and until when the keys it changed are kept.
  mutating func digest(_ transaction: Transaction) { digest(transaction.digest, of: transaction.touchedKeys) }

  private mutating func digest(_ changes: StableHash, of slots: @autoclosure () -> [Int]) {
    var digest = StableHash(seed: changesDigest)
    digest.combine(changes.finalize())
    changesDigest = digest.finalize()
    if settings.deletesIdleKeys { scheduleIdleKeys(slots()) }
  }

  mutating func noteTimestamp(_ timestamp: Timestamp) {
    lastTimestamp = max(lastTimestamp, timestamp)
  }

  mutating func rollBack(_ transaction: borrowing Transaction) {
    for step in transaction.inverses.reversed() { state.undo(step) }
  }

  private mutating func takeBuffers() -> TransactionBuffers {
    var taken = TransactionBuffers()
    swap(&taken, &buffers)
    return taken
  }

  private mutating func extendChain(payloadHash: UInt64, appendedAt: Int64, outcome: Outcome) {
    var hash = StableHash(seed: chain)
    hash.combine(UInt64(revision))
    hash.combine(UInt64(bitPattern: appendedAt))
    hash.combine(payloadHash)
    outcome.combine(into: &hash)
    hash.combine(changesDigest)
    changesDigest = 0
    chain = hash.finalize()
  }
}

extension Outcome.Result {
  fileprivate var isRefusal: Bool { if case .refused = self { true } else { false } }
}

// MARK: - Loading

extension SwarmState {
  /// Takes over what stands at the head of a checkpoint, after its tables were loaded.
  mutating func finishLoading(
    revision: Revision, time: Int64, chain: UInt64, lastTimestamp: Timestamp, deadlines: Deadlines
  ) {
    if revision > 0 { settings.begin(isLargeSwarm: false) }
    state.lastForgotten = revision
    self.revision = revision
    self.time = time
    self.chain = chain
    self.lastTimestamp = lastTimestamp
    self.deadlines = deadlines
    tasks.finishLoading(limits: settings.settings.taskLimits, at: time, &self.deadlines)
    scheduleIdleKeys()
    scheduleReplicas()
  }
}
