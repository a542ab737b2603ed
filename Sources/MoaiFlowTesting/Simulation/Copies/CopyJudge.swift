import MoaiCRDT
import MoaiFlow

/// Judges a run of a ``CopyWorld``. It replays each epoch's journal, and compares that with what the copies saw.
struct CopyJudge {
  /// A copy at the moment when a sync reported it as agreeing.
  struct Agreement {
    let copy: ReplicaID
    let key: StateKey
    let result: Cursor
    /// The copy's last edit before the sync.
    let lastEdit: UInt64
    let cursor: Cursor
    let value: StateValue?
  }

  /// A copy after its last flush.
  struct End {
    let copy: ReplicaID
    let key: StateKey
    let value: StateValue?
    let lost: [LostEdit]
  }

  struct Edit {
    /// The values of a document. Nil for any other kind of copy.
    let before: StateValue?
    let after: StateValue?
    let neverConflicts: Bool
  }

  struct Seen {
    /// Each copy's edits, in the order of their numbers.
    var edits: [ReplicaID: [Edit]] = [:]
    var rejectionsHeard: [ReplicaID: Int] = [:]
    var closed: Set<ReplicaID> = []
    var agreements: [Agreement] = []
    var ends: [End] = []
  }

  /// The findings of one epoch's replay.
  private struct Replay {
    var state: SwarmState
    /// For each copy, the entries that decided its edits, by number.
    var decided: [ReplicaID: [UInt64: Revision]] = [:]
    var rejections: [ReplicaID: Int] = [:]
    /// The edit that each field of the map shows.
    var shown: [UTF8String: (copy: ReplicaID, revision: Revision)] = [:]
    /// The entries whose edits of the map a concurrent edit has hidden, by copy.
    var lost: [ReplicaID: Set<Revision>] = [:]
  }

  let seen: Seen
  let eras: [SimulatedDisk.Era]
  private(set) var violations: [SimulationViolation] = []
  private(set) var statistics = RunStatistics()
  private(set) var chain: UInt64 = 0

  init(_ seen: Seen, eras: [SimulatedDisk.Era]) {
    self.seen = seen
    self.eras = eras
  }

  private mutating func violation(_ text: String, rule: String = "§5.9") {
    if violations.count < 20 { violations.append(SimulationViolation(rule: rule, text: String(text.prefix(400)))) }
  }

  mutating func judge(limits: TableLimits) throws {
    for era in eras {
      var replay = Replay(state: SwarmState(epoch: era.epoch, limits: limits))
      replay.state.pastEpochs = era.pastEpochs
      let agreements = Dictionary(
        grouping: seen.agreements.filter { $0.cursor.epoch == era.epoch }, by: \.cursor.revision)
      for stored in era.entries {
        try take(stored, &replay)
        for agreement in agreements[stored.revision] ?? [] { judge(agreement, replay) }
        // A restored floor has the chain hash of its old epoch.
        for saved in era.checkpoints where saved.header.revision == stored.revision && era.floor == nil {
          try judge(saved, replay.state, before: era.entries.dropFirst(Int(stored.revision)).first)
        }
      }
      if era.epoch == eras.last?.epoch { judgeEnd(replay) }
      chain = replay.state.chain
      statistics.entries += era.entries.count
    }
    statistics.eras = eras.count
    statistics.copies = seen.agreements.count + seen.ends.count
  }

  private mutating func take(_ stored: JournalEntry, _ replay: inout Replay) throws {
    let entry = try Entry(decoding: stored.payload)
    let before = entry.keys.first.flatMap { replay.state.reading(of: $0)?.value }
    let outcome = replay.state.apply(
      entry, revision: stored.revision, appendedAt: stored.appendedAt, payloadHash: stored.payload.simulationHash
    ).outcome
    guard let stamp = entry.action.copyEdit, !outcome.isRepeat, stamp.isDecided(by: outcome.result) else { return }
    let name = "entry \(stored.revision), edit \(stamp.number) of copy \(stamp.copy)"
    for number in stamp.start...stamp.number
    where replay.decided[stamp.copy, default: [:]].updateValue(stored.revision, forKey: number) != nil {
      violation("\(name) was decided before")
    }
    let run = (seen.edits[stamp.copy] ?? []).dropFirst(Int(stamp.start) - 1).prefix(Int(stamp.count))
    guard run.count == stamp.count, let first = run.first, let last = run.last else {
      return violation("\(name) was never made")
    }
    if let refusal = outcome.result.copyEditRefusal {
      replay.rejections[stamp.copy, default: 0] += 1
      statistics.refused += 1
      // A restore can take away what an append builds on.
      if run.contains(where: \.neverConflicts), eras.count == 1 {
        violation("\(name) cannot conflict, but was rejected: \(refusal)")
      }
      return
    }
    let after = entry.keys.first.flatMap { replay.state.reading(of: $0)?.value }
    if case .replica(.delta(let delta)) = entry.command {
      noteLosses(by: delta, at: stored.revision, leaving: after, &replay)
    } else if let problem = DocumentIntent(from: first.before, to: last.after).violation(from: before, to: after) {
      violation("\(name) \(problem)", rule: "§4.13")
    }
  }

  /// An edit of a field is lost if it never shows, or if an edit that had not seen it takes its place.
  private func noteLosses(
    by delta: ReplicaDelta, at revision: Revision, leaving map: StateValue?, _ replay: inout Replay
  ) {
    for write in delta.writes {
      guard case .operations(let operations) = write.content, case .put(let field, let value)? = operations.first else {
        continue
      }
      guard map?.objectValue?[field] == value else {
        replay.lost[delta.replica, default: []].insert(revision)
        // It has replaced what it had seen, which may uncover an edit that was reported before.
        if let earlier = replay.shown[field],
          earlier.copy == delta.replica || earlier.revision <= delta.base?.revision ?? 0
        {
          replay.shown[field] = nil
        }
        continue
      }
      let earlier = replay.shown.updateValue((delta.replica, revision), forKey: field)
      if let earlier, earlier.copy != delta.replica, earlier.revision > delta.base?.revision ?? 0 {
        replay.lost[earlier.copy, default: []].insert(earlier.revision)
      }
    }
  }

  private mutating func judge(_ agreement: Agreement, _ replay: Replay) {
    let name = "a copy of \(agreement.key) that agreed at \(agreement.result)"
    let reading = replay.state.reading(of: agreement.key)
    if reading?.value != agreement.value {
      violation("\(name) has a value that the swarm did not have at \(agreement.cursor)")
    }
    guard agreement.result.epoch == agreement.cursor.epoch,
      let era = eras.first(where: { $0.epoch == agreement.cursor.epoch })
    else { return }
    // The key must not change between the copy's position and the result.
    var later = replay.state
    for stored in era.entries.prefix(Int(agreement.result.revision)).dropFirst(Int(agreement.cursor.revision)) {
      guard let entry = try? Entry(decoding: stored.payload) else { return }
      _ = later.apply(entry, revision: stored.revision, appendedAt: stored.appendedAt, payloadHash: 0)
    }
    if later.reading(of: agreement.key)?.revision != reading?.revision { violation("\(name) lacks the result") }
    let sentAt = replay.decided[agreement.copy]?[agreement.lastEdit] ?? .max
    if agreement.lastEdit > 0, eras.count == 1, sentAt > agreement.result.revision {
      violation("\(name) had an earlier edit that the result lacks")
    }
  }

  private mutating func judge(_ saved: SimulatedDisk.SavedCheckpoint, _ state: SwarmState, before next: JournalEntry?)
    throws
  {
    statistics.checkpoints += 1
    func copies(_ records: [CheckpointRecord]) -> Set<CheckpointRecord> { Set(records.filter(\.position.isOfCopy)) }
    guard copies(saved.records) != copies(state.wholeCheckpoint().upserted) else { return }
    // An erasure also rewrites the checkpoint that it directly follows.
    if let next, case .erasure(let erasure) = try Entry(decoding: next.payload).action,
      erasure.horizon == state.revision
    {
      var erased = state
      erased.erase(erasure)
      if copies(saved.records) == copies(erased.wholeCheckpoint().upserted) { return }
    }
    violation("the copies in the checkpoint at \(state.revision) are not the replay's", rule: "checkpoint")
  }

  private mutating func judgeEnd(_ replay: Replay) {
    for end in seen.ends {
      let stored = replay.state.reading(of: end.key)?.value
      if end.value != stored, stored != .none || end.value != [:] {
        violation("a copy of \(end.key) ends with another value")
      }
      // A restore loses edits, like any other write.
      guard eras.count == 1 else { continue }
      if replay.decided[end.copy]?.count ?? 0 != seen.edits[end.copy]?.count ?? 0 {
        violation("a copy of \(end.key) has edits without an outcome")
      }
      if replay.rejections[end.copy] != seen.rejectionsHeard[end.copy] {
        violation("a copy of \(end.key) did not hear of each rejection once")
      }
      let unreported = (replay.lost[end.copy] ?? []).subtracting(end.lost.map(\.revision))
      if !unreported.isEmpty {
        violation("the edits in the entries \(unreported.sorted()) were lost in silence", rule: "§4.18")
      }
    }
  }
}
