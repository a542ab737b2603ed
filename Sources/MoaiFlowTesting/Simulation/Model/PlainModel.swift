import MoaiCRDT
import MoaiFlow

/// Shared state as somebody would write it who only wants to be sure: every write that nothing has replaced stands in
/// one plain array, a value is worked out from all of them each time, and nothing is ever taken back in place.
///
/// It shares the entries' form with the product, and nothing else. It is the simulator's judge of every value, version,
/// revision and refusal (rules §1.6, §4.1 to §4.8).
struct PlainModel {
  /// What a write wrote to.
  enum Part: Hashable {
    case whole
    case field(UTF8String)
    case element(StateValue)
  }

  /// A write that nothing has replaced or removed.
  struct Standing {
    let part: Part
    let value: StateValue
    let agent: AgentID
    let timestamp: Timestamp
    let entered: Revision
    /// Its number, if a replica wrote it offline.
    let offline: Dot?
  }

  /// A key that exists.
  struct Key {
    let type: CRDTType
    let strategy: KeyStrategy
    /// In the order in which they came.
    var standing: [Standing] = []
    var shares: [AgentID: Int64] = [:]
    /// Who counted, in which entry.
    var counted: [(agent: AgentID, revision: Revision, offline: Dot?)] = []
    let created: Revision
    /// The number that created it, if a replica did offline.
    var creator: Dot?
    /// The last entry that changed an agent's held value or share.
    var heldAt: Revision = 0
    var version: Int64 = 0
    var revision: Revision = 0
    var agent: AgentID?
    /// When it last changed, or was renewed.
    var changedAt: Int64 = 0
    /// What replicas may spend.
    var rights: [ReplicaID: CounterRight] = [:]
  }

  /// Who writes, and what he has seen.
  struct Writer {
    let agent: AgentID
    let timestamp: Timestamp
    /// The delta that the entry is, if it was written offline.
    var delta: ReplicaDelta?
    /// The number of its next write.
    var number: UInt64 = 0
  }

  struct Remembered {
    let author: AgentID
    let time: Int64
    let hash: UInt64
    let verdict: PlainVerdict
    let revision: Revision
    /// The answer was let go of; until then it is known that there was one.
    var spentUntil: Int64?
  }

  /// Milliseconds for which a command id is remembered.
  private static let window: Int64 = 24 * 60 * 60 * 1000

  let epoch: Epoch
  /// Which epochs came before, and with which revision each ended.
  let pastEpochs: [PastEpoch]
  let limits: TableLimits
  var keys: [StateKey: Key] = [:]
  var replicas: [ReplicaID: PlainReplica] = [:]
  var members: [AgentID: PlainAgent] = [:]
  var reservations: [PlainReservation] = []
  /// In the order in which they were asked.
  var questions: [PlainQuestion] = []
  /// In the order in which they were made.
  var tasks: [PlainTask] = []
  /// How each of them stood before the entry that is applied.
  private(set) var standings: [PlainTask.Standing] = []
  /// In the order in which they were sent.
  var mail: [PlainMail] = []
  /// What was sent, and nobody has acknowledged, and is gone from its mailbox.
  var lostMail: [PlainMail] = []
  /// Who has left, in that order.
  var departed: [AgentID] = []
  var departedAt: [AgentID: Int64] = [:]
  /// In the order in which they were opened.
  var proposals: [PlainProposal] = []
  /// Keys that the last entry wrote because it decided a proposal.
  var decided: [StateKey] = []
  /// Keys that the last entry let go because nobody had changed them.
  private(set) var expired: [StateKey] = []
  /// Keys that the last entry changed without naming them.
  var unnamed: [StateKey] { expired + decided }
  var settings = SwarmSettings()
  /// The IDs of the refused document writes that are kept.
  var keptWrites: Set<Revision> = []
  /// If the next entry is a rewind that the swarm accepted, the keys that it left.
  var rewound: [StateKey: StateReading]?
  /// Whether the next entry has no current verdict for a key with a schema.
  var lacksVerdict = false
  /// The milliseconds by which the last entry extended leases.
  private(set) var outage: Int64?
  private(set) var rules = EntryRules.current
  private(set) var choices: Entry.Choices = []
  private var renewsKeys = false
  /// If the next entry is an erasure, whether the swarm stores the response to an agent's entry afterwards.
  var storesResponse: (@Sendable (Revision, AgentID) -> Bool)?
  private(set) var revision: Revision = 0
  private(set) var time: Int64 = 0
  /// Bases before this revision are refused.
  private(set) var horizon: Revision = 0
  var lastTimestamp = Timestamp(milliseconds: 0)
  private var remembered: [String: Remembered] = [:]
  /// What each key showed after each entry that changed it.
  private(set) var history: [StateKey: [(revision: Revision, value: StateValue?, type: CRDTType?)]] = [:]

  init(epoch: Epoch = Epoch(0), after past: [PastEpoch] = [], limits: TableLimits = TableLimits()) {
    self.epoch = epoch
    pastEpochs = past
    self.limits = limits
  }

  /// What a reader sees under a key; nil: it is absent.
  func value(of key: StateKey) -> StateValue? { keys[key].map { $0.value } }

  /// What a reader saw, and of which type it was, at an earlier revision.
  func past(of key: StateKey, at revision: Revision) -> (value: StateValue, type: CRDTType)? {
    guard let found = history[key]?.last(where: { $0.revision <= revision }), let value = found.value,
      let type = found.type
    else { return nil }
    return (value, type)
  }

  /// All values.
  var values: [StateKey: StateValue] { keys.mapValues { $0.value } }

  /// Applies the next entry of a journal.
  mutating func apply(_ entry: Entry, appendedAt: Int64) -> PlainVerdict {
    revision += 1
    if revision == 1, !entry.rules.contains(.startsLargeSwarm) {
      settings.limits.valueBytes = SwarmLimits.smallValueBytes
    }
    standings = tasks.map(\.standing)
    defer {
      for index in tasks.indices where index >= standings.count || tasks[index].standing != standings[index] {
        tasks[index].changedAt = revision
      }
    }
    if case .erasure(let erasure) = entry.action, erasure.horizon < revision { erase(erasure, at: appendedAt) }
    renewsKeys = entry.renewsKeys
    rules = entry.rules
    choices = entry.choices
    let delay = entry.sentAt.map { appendedAt - $0 } ?? 0
    outage = nil
    if isResumption(entry) || delay > 1_000 && appendedAt > time {
      var milliseconds = max(0, isResumption(entry) ? appendedAt - time : min(appendedAt - time, delay + 3_000))
      if entry.sentAt != nil, milliseconds > 1_000 { milliseconds += 3_000 }
      outage = milliseconds
      prolong(by: milliseconds, in: &tasks)
      for index in reservations.indices where entry.prolongsReservations {
        reservations[index].expiresAt = reservations[index].expiresAt.map { $0 > time ? $0 + milliseconds : $0 }
      }
    }
    time = max(time, appendedAt)
    passTime(for: &tasks)
    followTasks()
    passTimeForMail()
    decided = []
    letIdleKeysGo()
    closeIdleReplicas()
    let name = "\(entry.author) \(entry.id.high) \(entry.id.low)"
    if let until = remembered[name]?.spentUntil {
      if until > time { return .refused(.notThere) }
    } else if let first = remembered[name], first.time + PlainModel.window > time {
      return first.hash == entry.requestHash ? .repeated(first.verdict) : .mismatch
    }
    if case .agent(.fail) = entry.command, delay > 1_000 { return .agent(.unchanged) }
    if lacksVerdict { return .refused(.notValidated) }
    let verdict =
      refusal(byScopeOf: entry) ?? (hasHeldPremise(entry) ? decideAction(of: entry) : .refused(.conditionFailed))
    if verdict.isEffective {
      noteHeldValues(of: entry)
      noteLooseWrite(of: entry)
      followTasks()
    }
    if verdict != .refused(.replica), verdict != .refused(.changedSincePlanned) || !entry.isReplannedUnderSameID {
      remembered[name] = Remembered(
        author: entry.author, time: time, hash: entry.requestHash, verdict: verdict, revision: revision)
    }
    return verdict
  }

  /// §4.11: of writes up to the horizon stays, for as long as the newest of them would have been remembered, that they
  /// were answered.
  private mutating func erase(_ erasure: Erasure, at appendedAt: Int64) {
    let end = max(erasure.horizon, horizon)
    for name in keys.keys { keys[name]?.dropHidden(upTo: end) }
    guard erasure.scope != .expired else { return }
    let gone = remembered.filter { _, first in
      guard first.spentUntil == nil, first.time + PlainModel.window > time, first.revision <= end else { return false }
      if erasure.scope == .everything, first.verdict.isOfWrite { return true }
      // A verdict does not tell which keys its response names.
      return first.time + PlainModel.window > appendedAt && storesResponse?(first.revision, first.author) == false
    }
    let until = gone.values.map { $0.time + PlainModel.window }.max()
    for name in gone.keys { remembered[name]?.spentUntil = until }
  }

  /// Whether the entry at a revision is one of an agent's remembered commands.
  func remembers(_ revision: Revision, by agent: AgentID) -> Bool {
    remembered.values.contains {
      $0.author == agent && $0.revision == revision && $0.spentUntil == nil && $0.time + PlainModel.window > time
    }
  }

  /// §9.5: the first entry after another one.
  private func isResumption(_ entry: Entry) -> Bool {
    guard case .journal(.resumed(let after)) = entry.command else { return false }
    return after == revision - 1
  }

  var nextTimestamp: Timestamp { max(Timestamp(milliseconds: time), lastTimestamp.successor) }

  private mutating func letIdleKeysGo() {
    let timestamp = nextTimestamp
    expired = keys.keys.sorted().filter { name in
      guard let key = keys[name], let idle = policy(of: name)?.idleMilliseconds else { return false }
      return key.changedAt + idle <= time
    }
    for name in expired {
      keys[name] = nil
      history[name, default: []].append((revision, nil, nil))
    }
    if !expired.isEmpty { lastTimestamp = timestamp }
  }

  func policy(of key: StateKey) -> KeyPolicy? {
    settings.policies.first { PlainModel.matches($0.pattern.text.string, key.name.string) }
  }

  func base(of delta: ReplicaDelta) -> Revision {
    let written = pastEpochs.first { $0.last >= revision }?.epoch ?? epoch
    guard let base = delta.base, base.epoch == written else { return 0 }
    return base.revision
  }

  private mutating func decideAction(of entry: Entry) -> PlainVerdict {
    if let id = entry.action.settles, !keptWrites.contains(id) { return .refused(.document) }
    switch entry.action {
    // Simulated agents send no conditional settings. `BankWorld` checks transactions and approved changes.
    case .failedCheck, .failedBound: return .refused(.document)
    case .submission(_, let submission): return submission.wait.map { ask(entry, in: $0) } ?? decide(entry)
    case .command(.task(.create(let specification), _)): return add(specification, by: entry) { $0.decide(entry) }
    case .command, .settingsChange, .approval, .selectiveClaim, .erasure: return decide(entry)
    case .write(_, let terms):
      guard terms.checks.allSatisfy({ keys[$0.key]?.revision ?? 0 == $0.revision }),
        terms.preceding.allSatisfy({ remembered["\($0.author) \($0.id.high) \($0.id.low)"]?.revision == $0.revision })
      else {
        return .refused(.changedSincePlanned)
      }
      let before = tasks
      let verdict = terms.effects.flatMap { admit($0, of: entry) } ?? decide(entry)
      if !verdict.isEffective { tasks = before }
      if verdict.isEffective, let id = terms.settles { keptWrites.remove(id) }
      return verdict
    case .conflict(let conflict): return record(conflict, by: entry.author)
    // `CopyJudge` checks copies.
    case .copies, .notificationClaim, .agentSweep, .questionPrune: return .settings
    }
  }

  private mutating func decide(_ entry: Entry) -> PlainVerdict {
    if let to = entry.newHorizon {
      if to >= revision { return .refused(.notThere) }
      horizon = max(horizon, to)
      return .settings
    }
    switch entry.command {
    case .settings(.replace(let new)):
      let isAllowed =
        (1...SwarmLimits.maximumValueBytes).contains(new.limits.valueBytes) && (1...4096).contains(new.limits.siblings)
        && new.policies.allSatisfy { ($0.bounds.minimum ?? .min) <= ($0.bounds.maximum ?? .max) }
      guard isAllowed else { return .refused(.limit) }
      forgetOldStarts()
      settings = new
      forgetOldStarts()
      return .settings
    case .state(.write(let writes)):
      let timestamp = nextTimestamp
      var writer = Writer(agent: entry.author, timestamp: timestamp)
      switch perform(writes, by: &writer, at: timestamp) {
      case .success(let verdicts): return .accepted(verdicts)
      case .failure(let reason): return .refused(reason)
      }
    case .state(.rewind(let rewind)): return follow(rewind, by: entry.author)
    case .journal(.resumed):
      guard isResumption(entry) else { return .refused(.notThere) }
      return .settings
    case .journal, nil: return .settings
    case .replica(let command): return decide(command, by: entry.author, removesAhead: entry.removesAhead)
    case .agent(let command):
      if entry.retiresAgent, !retire(command.agent) { return .agent(.unchanged) }
      let verdict = decide(command)
      switch verdict {
      case .agent(.failed), .agent(.unregistered):
        returnLeases(of: command.agent, in: &tasks)
        endReservations(of: command.agent)
      default: break
      }
      if verdict == .agent(.unregistered) { noteDeparture(of: command.agent) }
      return verdict
    case .task(let command, let epoch): return decide(command, of: epoch, by: entry.author)
    case .message(let command, let epoch): return decide(command, of: epoch, by: entry.author)
    case .consensus(let command, let epoch):
      let verdict = decide(command, of: epoch, by: entry.author)
      // Tasks may wait for what was decided.
      settle(in: &tasks)
      return verdict
    case .question(let command, let epoch): return decide(command, of: epoch, by: entry.author)
    case .reservation(let command, let epoch): return decide(command, of: epoch, by: entry.author)
    }
  }

  /// A step in the life of a task, with its writes or not at all.
  private mutating func decide(_ command: TaskCommand, of epoch: Epoch, by agent: AgentID) -> PlainVerdict {
    var changed = tasks
    let isRepeat = changed.contains { $0.finished?.token == command.token && $0.finished?.agent == agent }
    let verdict = decide(command, by: agent, in: &changed, epoch: epoch)
    guard case .task(let outcome, _) = verdict else { return verdict }
    var messages: [OutgoingMessage] = []
    if case .complete(_, _, _, let sent) = command, !isRepeat { messages = sent }
    guard mayBeSent(messages, by: agent) else { return .refused(.message) }
    guard !command.writes.isEmpty, !isRepeat else {
      tasks = changed
      send(messages, of: epoch, by: agent)
      if case .write = command { return .accepted([]) }
      return verdict
    }
    let timestamp = nextTimestamp
    var writer = Writer(agent: agent, timestamp: timestamp)
    switch perform(command.writes, by: &writer, at: timestamp) {
    case .success(let keys):
      if let index = changed.firstIndex(where: { $0.finished?.token == command.token }) {
        changed[index].finished?.keys = keys
      }
      tasks = changed
      send(messages, of: epoch, by: agent)
      if case .write = command { return .accepted(keys) }
      return .task(outcome, keys)
    case .failure(let reason): return .refused(reason)
    }
  }

  /// All writes of one entry, or none.
  mutating func perform(
    _ writes: [KeyWrite], by writer: inout Writer, at timestamp: Timestamp
  ) -> Result<[PlainVerdict.KeyVerdict], PlainVerdict.Reason> {
    let before = keys
    do throws(PlainVerdict.Reason) {
      for write in writes { try apply(write, by: &writer) }
      for write in writes where write.document?.patch.isEmpty != true { try checkSchema(of: write.key) }
    } catch {
      keys = before
      return .failure(error)
    }
    lastTimestamp = max(timestamp, writer.timestamp)
    return .success(commit(writes, before: before, by: writer.agent, at: timestamp))
  }

  /// Gives the keys that show something else than before their new revision and version.
  private mutating func commit(
    _ writes: [KeyWrite], before: [StateKey: Key], by author: AgentID, at timestamp: Timestamp
  ) -> [PlainVerdict.KeyVerdict] {
    var verdicts: [PlainVerdict.KeyVerdict] = []
    for write in writes {
      let key = write.key
      let old = before[key]
      let isNew = keys[key].map { $0.revision == 0 } ?? false
      let shows = keys[key].map { ($0.value, $0.siblings) }
      let showed = old.map { ($0.value, $0.siblings) }
      let changed = isNew || shows?.0 != showed?.0 || shows?.1 != showed?.1
      if changed, verdicts.first(where: { $0.key == key }) == nil {
        keys[key]?.version += 1
        keys[key]?.revision = revision
        keys[key]?.agent = author
        keys[key]?.changedAt = timestamp.milliseconds
        history[key, default: []].append((revision, keys[key]?.value, keys[key]?.type))
      }
      if !changed, renewsKeys, policy(of: key)?.idleMilliseconds != nil, let last = keys[key]?.changedAt {
        keys[key]?.changedAt = max(last, time)
      }
      verdicts.append(PlainVerdict.KeyVerdict(key: key, changed: changed))
    }
    return verdicts
  }
}
