import MoaiCRDT
import Synchronization

/// The agents that have their session at another hub of the swarm, or in another program that has it open, as full syncs ask them.
///
/// Hubs ask each other who listens, have each other's agents asked, and pass the answers on. What they tell each other may be lost: then an
/// agent is not asked, or is missing like one that does not answer.
actor AgentsElsewhere {
  /// How long others may take to say who listens there, in milliseconds: whoever it is, and a hub that was heard lately.
  private static let patience = (anybody: 50, hub: 1_000)
  /// How long a hub has to say what became of an answer that came late.
  private static let fatePatience = Duration.seconds(5)

  /// For how long an agent is asked for another hub. Hubs let nobody wait longer.
  private static let longestRequest = Duration.seconds(300)

  private struct RollCall {
    var agents: Set<AgentID> = []
    /// How many hubs have named all that they have.
    var answers = 0
  }

  private struct LateAnswer: Hashable {
    let request: CommandID
    let agent: AgentID
  }

  private let neighbours: any Neighbours
  private let here: SwarmCoordinator
  private let clock: any Clock<Duration>
  private let makeID: @Sendable () -> CommandID
  private var rollCalls: [CommandID: RollCall] = [:]
  /// Requests of here that may still be answered.
  private var requests: [CommandID: Gathering] = [:]
  /// Agents of here that wait to hear whether their late answer was written.
  private var fates: [LateAnswer: CheckedContinuation<SwarmCoordinator.AnswerFate, Never>] = [:]
  private var isClosed = false
  /// Whether other hubs know this process as one, and wait for what it says.
  nonisolated let isHub = Atomic(false)

  init(_ neighbours: any Neighbours, here: SwarmCoordinator, options: SwarmOptions) {
    self.neighbours = neighbours
    self.here = here
    (clock, makeID) = (options.clock, options.makeCommandID)
  }

  private func send(_ message: SyncMessage) { neighbours.send(GossipMessage.sync(message).encoded()) }

  /// Lets nobody wait any longer, for good.
  func close() async {
    isClosed = true
    for gathering in requests.values { await gathering.giveUp(because: AgentsElsewhere.closed) }
    requests = [:]
    for late in fates.keys { settle(late, .passedOn) }
  }

  private static let closed = "the swarm was closed"

  // MARK: Asking

  /// Who has a session elsewhere.
  ///
  /// - Parameter hubs: how many were heard lately, and are waited for.
  func agents(of hubs: Int) async -> [AgentID] {
    let call = makeID()
    rollCalls[call] = RollCall()
    send(.whoListens(call))
    var waited = AgentsElsewhere.patience.anybody
    try? await clock.sleep(for: .milliseconds(waited))
    while let answers = rollCalls[call]?.answers, answers < hubs, waited < AgentsElsewhere.patience.hub {
      try? await clock.sleep(for: .milliseconds(10))
      waited += 10
    }
    return rollCalls.removeValue(forKey: call)?.agents.sorted() ?? []
  }

  func request(
    _ request: SyncRequest, to agents: [AgentID],
    late: @escaping @Sendable (AgentID, AgentReply) async -> SwarmCoordinator.AnswerFate
  ) async -> GatheredAnswers {
    guard !agents.isEmpty else { return GatheredAnswers(answers: [], missing: [:]) }
    let gathering = Gathering(waitingFor: Set(agents), late: late)
    guard !isClosed else {
      await gathering.giveUp(because: AgentsElsewhere.closed)
      return await gathering.result(within: request.timeout, clock: clock)
    }
    requests[request.id] = gathering
    for part in AgentsElsewhere.parts(of: agents) { send(.ask(request, part)) }
    let answers = await gathering.result(within: request.timeout, clock: clock)
    if answers.missing.values.contains(.deadline) {
      Task { [clock] in
        try? await clock.sleep(for: SwarmCoordinator.lateWindow)
        forget(request.id, gathering)
      }
    } else {
      forget(request.id, gathering)
    }
    return answers
  }

  private func forget(_ id: CommandID, _ gathering: Gathering) {
    if requests[id] === gathering { requests[id] = nil }
  }

  /// Has the agents elsewhere told what a full sync came to, unless more are excluded than a message names.
  func tellResult(of key: StateKey, at revision: Revision, excluding excluded: Set<AgentID>) {
    guard excluded.count <= SyncMessage.agentLimit else { return }
    send(.result(key, revision, excluding: excluded.sorted()))
  }

  private static func parts(of agents: [AgentID]) -> [[AgentID]] {
    stride(from: 0, to: agents.count, by: SyncMessage.agentLimit).map {
      Array(agents[$0..<min($0 + SyncMessage.agentLimit, agents.count)])
    }
  }

  // MARK: Being asked

  func take(_ message: SyncMessage) async {
    switch message {
    case .whoListens(let call):
      let parts = AgentsElsewhere.parts(of: await here.agents())
      for part in parts.dropLast() { send(.listeners(call, part, isLast: false)) }
      send(.listeners(call, parts.last ?? [], isLast: isHub.load(ordering: .relaxed)))
    case .listeners(let call, let agents, let isLast):
      rollCalls[call]?.agents.formUnion(agents)
      if isLast { rollCalls[call]?.answers += 1 }
    case .ask(let request, let agents):
      let asked = Set(agents)
      let bounded = SyncRequest(
        id: request.id, key: request.key, timeout: min(request.timeout, AgentsElsewhere.longestRequest))
      for agent in await here.agents() where asked.contains(agent) { Task { await ask(agent, bounded) } }
    case .answer(let request, let agent, let answer):
      guard let gathering = requests[request] else { return }
      // What comes late is written, and other messages do not wait for that.
      Task {
        switch answer {
        case .state(let response):
          let fate = await gathering.take(.success(.state(response)), from: agent)
          // Of what is not known the other hub hears nothing, and says so after a while.
          if fate == .joined || fate == .discarded { send(.fate(request, agent, isWritten: fate == .joined)) }
        case .missing(let reason): _ = await gathering.take(.failure(.declined(reason)), from: agent)
        }
      }
    case .fate(let request, let agent, let isWritten):
      settle(LateAnswer(request: request, agent: agent), isWritten ? .joined : .discarded)
    case .result, .askCopies, .copiesConfirmed, .watchCopies, .unwatchCopies, .collect: break
    }
  }

  /// Asks an agent of here for another hub, and passes on what it says, also if it comes late.
  private func ask(_ agent: AgentID, _ request: SyncRequest) async {
    let message = AgentMessage.stateRequest(request)
    let gathered = await here.request(
      message, to: [agent], timeout: request.timeout,
      settling: { [self] agent, reply in
        await passLate(reply, of: agent, to: request.id)
      })
    if let reply = gathered.answers.first?.reply { return pass(reply, of: agent, to: request.id) }
    // Whose session has ended may have a new one at another hub, which answers for it.
    guard let reason = gathered.missing[agent], reason != .deadline, reason != SwarmCoordinator.sessionEnded,
      reason != .unreachable(.unknownAgent(agent))
    else { return }
    send(.answer(request.id, agent, .missing(reason.description)))
  }

  private func passLate(
    _ reply: AgentReply, of agent: AgentID, to request: CommandID
  ) async -> SwarmCoordinator.AnswerFate {
    let late = LateAnswer(request: request, agent: agent)
    let timer = Task { [clock] in
      try? await clock.sleep(for: AgentsElsewhere.fatePatience)
      settle(late, .passedOn)
    }
    defer { timer.cancel() }
    return await withCheckedContinuation { continuation in
      // A request that is repeated at another hub asks its agents again.
      fates.updateValue(continuation, forKey: late)?.resume(returning: .passedOn)
      pass(reply, of: agent, to: request)
    }
  }

  private func settle(_ late: LateAnswer, _ fate: SwarmCoordinator.AnswerFate) {
    fates.removeValue(forKey: late)?.resume(returning: fate)
  }

  private func pass(_ reply: AgentReply, of agent: AgentID, to request: CommandID) {
    guard case .state(let response) = reply else {
      return send(.answer(request, agent, .missing("it sent an unexpected response")))
    }
    let message = GossipMessage.sync(.answer(request, agent, .state(response))).encoded()
    guard message.count > neighbours.messageLimit else { return neighbours.send(message) }
    let reason = "its response has \(message.count) bytes, but hubs forward at most \(neighbours.messageLimit)"
    send(.answer(request, agent, .missing(reason)))
  }
}
