import MoaiCRDT

/// The part of a full sync that concerns synchronized copies (rule §5.9).
///
/// The first round collects the copies' edits, and the second brings them the result. A copy agrees once it has
/// confirmed both.
struct CopySync: Sendable {
  private let swarm: Swarm?
  private let key: StateKey
  private let timeout: Duration
  private let clock: any Clock<Duration>
  private var skipsGone: Bool
  private var copies: [KnownCopy] = []
  /// The gone copies that a round did not wait for.
  private var skipped: Set<ReplicaID> = []
  private var problems: [ReplicaID: MissingReason] = [:]

  /// - Parameters:
  ///   - swarm: nil if the coordinator belongs to no swarm of this process.
  ///   - skipsGone: whether a round ends once only copies are left that had time to reconnect.
  init(
    of key: StateKey, in swarm: Swarm?, skipsGone: Bool, timeout: Duration, clock: any Clock<Duration>
  ) async throws(SwarmError) {
    self.swarm = swarm
    self.key = key
    self.skipsGone = skipsGone
    self.timeout = timeout
    self.clock = clock
    copies = try await swarm?.knownCopies(of: key) ?? []
  }

  var isEmpty: Bool { copies.isEmpty }

  var agents: Set<AgentID> { Set(copies.map(\.agent)) }

  /// The agents with a copy that was connected when the sync began, or that has responded since.
  var reachableAgents: Set<AgentID> { Set(copies.filter { $0.isPresent || problems[$0.id] == nil }.map(\.agent)) }

  /// The agents with a connected copy. These copies respond in place of the agent's session.
  var presentAgents: Set<AgentID> { Set(copies.filter(\.isPresent).map(\.agent)) }

  /// The agents whose connected copies have all responded so far. A copy that a crashed process has left is missing,
  /// but does not keep the agent's new process from counting.
  var responders: Set<AgentID> {
    reachableAgents.subtracting(copies.filter { $0.isPresent && problems[$0.id] != nil }.map(\.agent))
  }

  /// For each agent with a missing copy, the reason of the first.
  var missing: [AgentID: MissingReason] {
    Dictionary(copies.compactMap { copy in problems[copy.id].map { (copy.agent, $0) } }) { first, _ in first }
  }

  /// - Parameter hasResult: whether the second round has run.
  func report(hasResult: Bool) -> [SyncReport.Copy] {
    copies.map { copy in
      let problem = problems[copy.id] ?? (hasResult ? nil : .declined("the sync failed before the copy got a result"))
      return SyncReport.Copy(id: copy.id, agent: copy.agent, problem: problem)
    }
  }

  func collectingEdits() async -> CopySync { await asking(result: nil, within: timeout) }

  /// Continues the first round for the copies that it skipped. A sync without a quorum needs them after all.
  func waitingForSkipped(upTo timeout: Duration) async -> CopySync {
    guard !skipped.isEmpty else { return self }
    var sync = self
    sync.skipsGone = false
    sync.skipped = []
    for copy in skipped { sync.problems[copy] = nil }
    return await sync.asking(result: nil, within: timeout, only: skipped)
  }

  func delivering(_ result: Revision) async -> CopySync { await asking(result: result, within: timeout) }

  func losses(upTo result: Revision, for sync: CommandID) async -> [LostEdit] {
    await swarm?.takeLosses(of: key, upTo: result, for: sync) ?? []
  }

  private func asking(result: Revision?, within timeout: Duration, only: Set<ReplicaID>? = nil) async -> CopySync {
    guard let swarm, !copies.isEmpty else { return self }
    let asked = copies.map(\.id).filter { problems[$0] == nil && (only?.contains($0) ?? true) }
    let round = await swarm.ask(asked, of: key, result: result, skipsGone: skipsGone, timeout: timeout, clock: clock)
    var sync = self
    sync.skipped = round.skipped
    // A copy that has closed meanwhile has sent or stored its edits, and needs no result.
    sync.copies = await swarm.openCopies(among: copies)
    for (index, copy) in sync.copies.enumerated() where round.silent.contains(copy.id) {
      let isSkipped = round.skipped.contains(copy.id)
      if isSkipped { sync.copies[index].isPresent = false }
      if isSkipped || (result == nil && !copy.isPresent) {
        sync.problems[copy.id] = .declined("its copy is disconnected")
      } else if result == nil {
        sync.problems[copy.id] = .declined("its copy did not respond before the timeout")
      } else {
        sync.problems[copy.id] = .declined("its copy did not confirm the result before the timeout")
      }
    }
    return sync
  }
}
