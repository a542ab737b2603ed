import MoaiCRDT

/// The requests of this process's full syncs that wait for copies to confirm (rule §5.9).
struct CopyRounds: Sendable {
  private struct Round {
    let request: CommandID
    var waiting: Set<ReplicaID>
    let waiter: Waiter
    /// The waiting copies that may still confirm, but do not keep the round open.
    var gone: Set<ReplicaID> = []

    func wakeIfComplete() { if waiting.isSubset(of: gone) { waiter.end(.woken) } }
  }

  /// The losses that a key's last sync has reported.
  struct Reported {
    /// Nil for a sync at another hub.
    var sync: CommandID?
    var after: Revision = 0
    var upTo: Revision = 0
  }

  /// The request that asks a copy only to show that it is present.
  static let presenceCheck = CommandID(high: 0, low: 0)

  private var rounds: [Round] = []
  var reported: [StateKey: Reported] = [:]

  mutating func begin(_ request: CommandID, waitingFor copies: [ReplicaID], _ waiter: Waiter) {
    rounds.append(Round(request: request, waiting: Set(copies), waiter: waiter))
  }

  /// The copies that have not confirmed, in ascending order. Nil if the request is not from this process.
  func waiting(in request: CommandID) -> [ReplicaID]? { rounds.first { $0.request == request }?.waiting.sorted() }

  /// The rounds that wait for some of these copies.
  func waiting(for copies: [ReplicaID]) -> [(CommandID, [ReplicaID])] {
    rounds.map { ($0.request, copies.filter($0.waiting.contains)) }
  }

  /// - Parameter request: nil for all rounds.
  mutating func stopWaiting(for copies: [ReplicaID], in request: CommandID? = nil) {
    for index in rounds.indices where request ?? rounds[index].request == rounds[index].request {
      rounds[index].waiting.subtract(copies)
      rounds[index].wakeIfComplete()
    }
  }

  func gone(in request: CommandID) -> Set<ReplicaID> { rounds.first { $0.request == request }?.gone ?? [] }

  /// Sets the copies that do not keep a round open.
  mutating func setGone(_ copies: [ReplicaID], in request: CommandID) {
    guard let index = rounds.firstIndex(where: { $0.request == request }) else { return }
    rounds[index].gone = Set(copies)
    rounds[index].wakeIfComplete()
  }

  mutating func end(_ request: CommandID) { rounds.removeAll { $0.request == request } }

  func endAll(_ error: SwarmError) { for round in rounds { round.waiter.end(.ended(error)) } }
}

/// A copy that a full sync asks.
struct KnownCopy: Sendable {
  let id: ReplicaID
  let agent: AgentID
  /// False if the copy is known to be disconnected or unresponsive.
  var isPresent: Bool
}

extension Swarm {
  /// How long full syncs ask and list an absent copy, in milliseconds. Raising it covers longer outages, and makes a sync
  /// with `all` fail for longer after a client has crashed.
  package static let copyExpiry: Int64 = 60_000
  /// How long an absent copy may take to reconnect before it counts as gone, in milliseconds. It covers a client's first
  /// two attempts. Raising it slows the first default sync after a client has exited.
  static let copyReconnectGrace: Int64 = 200
  /// A request is repeated, because messages between hubs and confirmations can be lost.
  private static let askingInterval = Duration.milliseconds(250)

  /// The copies of a key that have neither closed nor expired.
  func knownCopies(of key: StateKey) async throws(SwarmError) -> [KnownCopy] {
    if isShared { try await catchUp(isLinearizable: false) }
    let servesAlone = !isShared && !journal.isReadOnly
    return step { machine in
      machine.core.copies.copies(of: key).compactMap { copy in
        guard let record = machine.core.copies[copy], !record.isPlaceholder else { return nil }
        var absence = record.absentSince.map { machine.now - $0 }
        if servesAlone, !machine.copyFeeds.isAttached(copy) {
          if record.isInProcess { return nil }
          // A copy whose hub has stopped could not connect before this process began.
          absence =
            absence ?? min(machine.instant.monotonic - (options.servedSince ?? openedAt), machine.now - record.lastSeen)
        }
        return absence ?? 0 < Swarm.copyExpiry
          ? KnownCopy(id: copy, agent: record.owner, isPresent: absence == nil) : nil
      }
    }
  }

  /// How many agents have a session here or a copy of the key, and so can count towards a quorum.
  package func knownAgentCount(for key: StateKey) async -> Int {
    let records = machine.core.copies.copies(of: key).compactMap { machine.core.copies[$0] }
    return Set(await coordinator.agents()).union(records.filter { !$0.isPlaceholder }.map(\.owner)).count
  }

  /// Asks copies to confirm, and returns those that are still open and have not confirmed when the round ends.
  ///
  /// - Parameters:
  ///   - result: the revision that the copies must have first, or nil in the first round of a sync.
  ///   - skipsGone: whether the round ends before the timeout if only gone copies are left.
  /// - Returns: the copies that have not confirmed, and the skipped ones among them.
  func ask(
    _ copies: [ReplicaID], of key: StateKey, result: Revision?, skipsGone: Bool, timeout: Duration,
    clock: any Clock<Duration>
  ) async -> (silent: Set<ReplicaID>, skipped: Set<ReplicaID>) {
    // No copy can connect to a process that only reads.
    guard !copies.isEmpty, !journal.isReadOnly else { return (Set(copies), []) }
    let request = options.makeCommandID()
    let waiter = Waiter()
    step { machine in
      machine.copyRounds.begin(request, waitingFor: copies, waiter)
      machine.copyRounds.stopWaiting(for: copies.filter { !machine.core.copies.isOpen($0) }, in: request)
    }
    let asking = Task {
      repeat {
        let waiting = step { $0.copyRounds.waiting(in: request) ?? [] }
        step { $0.copyFeeds.ask(waiting, for: request) }
        gossip(about: waiting) { .askCopies(request, key, result: result, $0) }
        if skipsGone { step { $0.skipGoneCopies(in: request) } }
      } while (try? await clock.sleep(for: Swarm.askingInterval)) != nil
    }
    let deadline = Timeout(timeout, clock)
    let ending = await deadline.ending(of: waiter)
    deadline.end()
    asking.cancel()
    return step { machine -> (silent: Set<ReplicaID>, skipped: Set<ReplicaID>) in
      let silent = machine.copyRounds.waiting(in: request) ?? []
      let skipped = machine.copyRounds.gone(in: request).intersection(silent)
      machine.copyRounds.end(request)
      if case .timedOut = ending {
        let unmarked = silent.filter { machine.core.copies[$0]?.absentSince == nil }
        machine.write(about: unmarked) { .mark($0, isPresent: false, stream: nil) }
      }
      return (Set(silent), skipped)
    }
  }

  /// Takes a client's confirmation. It counts only for the copies that are on the client's stream.
  func confirm(_ copies: [ReplicaID], on stream: CopyStreamID, for request: CommandID) {
    let confirmed = step { machine in
      let own = copies.filter { machine.core.copies[$0]?.stream == stream }
      machine.copyRounds.stopWaiting(for: own, in: request)
      // This hub may not have applied the entry that marked the copies.
      let returned = own.filter { machine.core.copies[$0]?.absentSince != nil || request == CopyRounds.presenceCheck }
      machine.write(about: returned) { .mark($0, isPresent: true, stream: stream) }
      return machine.copyRounds.waiting(in: request) == nil ? own : []
    }
    gossip(about: confirmed) { .copiesConfirmed(request, $0) }
  }

  /// Handles another hub's message about copies.
  func takeCopyMessage(_ message: SyncMessage) async {
    if case .watchCopies(let stream, let openings) = message {
      // A copy must not go back to an older value.
      if machine.copyFeeds.isConnected(stream) { try? await catchUp(isLinearizable: false) }
      return watch(openings, on: stream, forwards: false)
    }
    if case .collect(let stream, let opening) = message {
      if machine.copyFeeds.isConnected(stream) { try? await catchUp(isLinearizable: false) }
      return collect(opening, on: stream, forwards: false)
    }
    if case .unwatchCopies(let stream, let copies) = message { return unwatch(copies, on: stream, forwards: false) }
    if case .copiesConfirmed(let request, let copies) = message {
      return step { $0.copyRounds.stopWaiting(for: copies, in: request) }
    }
    guard case .askCopies(let request, let key, let result, let copies) = message else { return }
    if let result, machine.core.revision < result { _ = try? await catchesUp(after: machine.core.revision) }
    guard machine.core.revision >= result ?? 0 else { return }
    step { machine in
      if let result { _ = machine.noteReported(key, upTo: result, by: nil) }
      machine.copyFeeds.ask(copies, for: request)
    }
  }

  /// The losses of a key's copies up to a revision that no other sync has reported, oldest first.
  func takeLosses(of key: StateKey, upTo revision: Revision, for sync: CommandID) -> [LostEdit] {
    step { machine in
      let reported = machine.noteReported(key, upTo: revision, by: sync)
      let losses = machine.core.copies.copies(of: key).flatMap { machine.core.copies[$0]?.losses ?? [] }
        .filter { $0.noticedAt > reported && $0.noticedAt <= revision }
      var seen: Set<LostEdit> = []
      return losses.sorted { $0.noticedAt < $1.noticedAt }.map(\.edit).filter { seen.insert($0).inserted }
    }
  }

  func openCopies(among copies: [KnownCopy]) -> [KnownCopy] { copies.filter { machine.core.copies.isOpen($0.id) } }

  private func gossip(about copies: [ReplicaID], _ message: ([ReplicaID]) -> SyncMessage) {
    for start in stride(from: 0, to: copies.count, by: CopyCommand.limit) {
      journal.neighbours?.send(GossipMessage.sync(message(Array(copies[start...].prefix(CopyCommand.limit)))).encoded())
    }
  }
}

extension SwarmMachine {
  /// The copies that the journal has marked as absent, and that have had time to reconnect.
  ///
  /// A copy whose hub has stopped has no mark, because its client may still run. It gets one when it misses a sync.
  private func goneCopies(among copies: [ReplicaID]) -> [ReplicaID] {
    copies.filter { copy in
      guard let since = core.copies[copy]?.absentSince else { return false }
      return now - since >= Swarm.copyReconnectGrace
    }
  }

  fileprivate mutating func skipGoneCopies(in request: CommandID) {
    let gone = goneCopies(among: copyRounds.waiting(in: request) ?? [])
    copyRounds.setGone(gone, in: request)
  }

  /// Returns the revision after which the sync reports losses. A retry of the last sync starts where that one did.
  fileprivate mutating func noteReported(_ key: StateKey, upTo revision: Revision, by sync: CommandID?) -> Revision {
    var last = copyRounds.reported[key] ?? CopyRounds.Reported()
    if sync == nil || sync != last.sync { last.after = last.upTo }
    last.sync = sync
    last.upTo = max(last.upTo, revision)
    copyRounds.reported[key] = last
    if copyRounds.reported.count > 2 * core.copies.recordCount {
      copyRounds.reported = copyRounds.reported.filter { !core.copies.copies(of: $0.key).isEmpty }
    }
    return last.after
  }
}
