/// Counts the agents of a full sync: which were asked, which have responded, and how many are needed (rule §5.1).
struct SyncRoll: Sendable {
  var copies: CopySync
  private let quorum: Int?
  /// The sessions that have answered, in the order of their answers.
  private var answered: [AgentID] = []
  private var silent: [AgentID: MissingReason] = [:]

  /// - Parameter quorum: nil for more than half of the agents that are connected.
  init(copies: CopySync, quorum: Int?) {
    self.copies = copies
    self.quorum = quorum
  }

  mutating func take(_ gathered: GatheredAnswers, _ copies: CopySync) {
    self.copies = copies
    silent = gathered.missing
    for (agent, reply) in gathered.answers {
      if case .state = reply {
        answered.append(agent)
      } else {
        silent[agent] = .declined("it sent an unexpected response")
      }
    }
  }

  private var sessions: Set<AgentID> { Set(answered).union(silent.keys) }

  var asked: Int { sessions.union(copies.agents).count }

  /// A disconnected copy is missing, but does not raise the default quorum. A crashed client would otherwise fail syncs.
  var needed: Int {
    let connected = sessions.union(copies.reachableAgents).count
    return quorum ?? (connected == 0 ? 0 : connected / 2 + 1)
  }

  var responders: [AgentID] {
    let agreeing = copies.responders
    let failed = copies.reachableAgents.subtracting(agreeing)
    return answered.filter { !failed.contains($0) } + agreeing.subtracting(sessions).sorted()
  }

  var missing: [AgentID: MissingReason] { silent.merging(copies.missing) { session, _ in session } }

  var hasQuorum: Bool { responders.count >= needed }
}
