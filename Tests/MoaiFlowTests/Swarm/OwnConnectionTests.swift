import MoaiCRDT
import MoaiFlow
import Testing

/// Connections that users write, with only the public API.
@Suite struct OwnConnectionTests {
  /// Implements only the requirements that have no default. A wrapper written for an earlier release has these too.
  private struct Forwarder: SwarmConnection {
    let base: any SwarmConnection
    var dropsOperations = false

    func perform(_ request: Request) async throws(SwarmError) -> Outcome { try await base.perform(request) }

    func send(_ deltas: [ReplicaDelta], as author: AgentID, via: AgentID?) async throws(SwarmError) -> [Outcome] {
      try await base.send(deltas, as: author, via: via)
    }

    func answer(_ query: Query) async throws(SwarmError) -> Answer {
      try await base.answer(dropsOperations ? .status : query)
    }

    func answer(_ query: Query, atLeast freshness: Freshness) async throws(SwarmError) -> Answer {
      try await base.answer(query, atLeast: freshness)
    }

    func rewind(
      _ request: RewindRequest, as author: AgentID, via: AgentID?, id: CommandID?, dryRun: Bool
    ) async throws(SwarmError) -> RewindReport {
      try await base.rewind(request, as: author, via: via, id: id, dryRun: dryRun)
    }

    func follow(since: ChangesStart, matching filter: KeyFilter) -> ChangeFeed {
      base.follow(since: since, matching: filter)
    }
  }

  @Test("a connection that only forwards the older calls supports every subsystem")
  func everySubsystem() async throws {
    let own = Forwarder(base: try await SwarmBench().open())
    let (ann, kim) = (try AgentID("ann"), try AgentID("kim"))
    try await AgentPresence(connection: own, agent: ann).register()
    #expect(try await HeartbeatMonitor(connection: own).list().agents.map(\.agent) == [ann])

    let tasks = TaskAllocator(connection: own, agent: ann)
    var plan = TaskPlan()
    plan.add(TaskSpecification(payload: "work"))
    let ids = try await tasks.add(plan)
    let lease = try #require(try await tasks.claim().first)
    try await tasks.complete(lease.token, result: 7)
    #expect(try await TaskReader(connection: own).status(of: ids[0])?.record.result == 7)

    let messages = MessageQueue(connection: own, agent: ann)
    try await messages.send(to: "ann", "note")
    #expect(try await messages.receive().map(\.body) == ["note"])

    let votes = ConsensusManager(connection: own, agent: ann)
    let proposal = try await votes.propose(ProposalSpecification("ship"))
    #expect(try await votes.vote(.for, on: proposal)?.decision == .approved)

    let held = try await ReservationKeeper(connection: own, agent: ann).reserve(ReservationRequest(names: ["door"]))
    #expect(try await ReservationReader(connection: own).list().reservations == [held])

    let asked = try await QuestionDesk(connection: own, agent: ann).ask(Question("Go?"))
    #expect(try await QuestionDesk(connection: own, agent: kim).answer(asked.id, "yes").end?.answer == "yes")
  }

  @Test("a connection that answers another query in place of an operation gets an error, not a crash")
  func notForwarded() async throws {
    let own = Forwarder(base: try await SwarmBench().open(), dropsOperations: true)
    let error = await #expect(throws: SwarmError.self) { try await TaskReader(connection: own).list() }
    #expect(error?.description.contains("implement run(_:)") == true)
  }
}
