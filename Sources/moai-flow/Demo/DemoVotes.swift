import MoaiCRDT
import MoaiFlow
import MoaiFlowClient

/// Processes decide together: by weight, not at all in time, and about something that has changed meanwhile.
struct DemoVotes {
  /// A proposal that says this gets no votes.
  static let silence: StateValue = "nobody answers this"
  /// How long anything here may take at most.
  private static let patience = Duration.seconds(30)

  private let electorate = [("expert", "for", 5), ("junior-1", "against", 1), ("junior-2", "against", 1)]

  func run(on hub: DemoHub, _ stage: DemoStage, _ ledger: DemoLedger) async throws {
    stage.scene("Votes: a weighted vote, a timeout, and a stale proposal")
    let swarm = try HubClient(hub.url).swarm()
    let voters = try electorate.map { name, vote, weight in
      try DemoProcess(
        name, ["--part", "vote", "--hub", hub.url, "--answer", "{\"vote\": \"\(vote)\", \"weight\": \(weight)}"])
    }
    defer { for voter in voters { voter.stop() } }
    for (name, _, _) in electorate { try await registered(name, in: swarm) }
    let chair = try swarm.join(as: "chair")
    try await chair.presence.register(.init(heartbeatInterval: 60_000))
    try await weigh(chair, swarm, stage, ledger)
    try await runOut(swarm, stage, ledger)
    try await comeTooLate(chair, swarm, stage, ledger)
  }

  private func registered(_ agent: String, in swarm: HubSwarm) async throws {
    let end = ContinuousClock.now + DemoVotes.patience
    while try await swarm.agents.status(of: agent) == nil {
      guard ContinuousClock.now < end else { throw DemoFailure("\(agent) did not register") }
      try await Task.sleep(for: .milliseconds(20))
    }
  }

  private func proposal(_ value: StateValue, for key: StateKey) -> [WriteRequest] { [WriteRequest(key, .value(value))] }

  private func decision(of id: ProposalID, in swarm: HubSwarm) async throws -> (ProposalEnd, Verdict) {
    guard let end = try await swarm.proposals.status(of: id, waiting: DemoVotes.patience)?.record.end else {
      throw DemoFailure("proposal \(id) was not decided within \(DemoVotes.patience)")
    }
    return (end, end.verdict)
  }

  private func weigh(
    _ chair: HubMember, _ swarm: HubSwarm, _ stage: DemoStage, _ ledger: DemoLedger
  ) async throws {
    let key = try StateKey("demo/release")
    let id = try await chair.consensus.propose(
      .init("release 2.1", rule: .weighted(), electorate: try electorate.map { try AgentID($0.0) }),
      onApproval: proposal("2.1", for: key))
    let (end, verdict) = try await decision(of: id, in: swarm)
    stage.line("by weight", "\(verdict.tally.votesFor) for, the juniors against: \(verdict.decision.rawValue)")
    ledger.check("votes: the expert outweighs two juniors", StateValue(verdict.decision.rawValue), equals: "approved")
    let written = try await swarm.state.read("demo/release")
    ledger.check(
      "votes: write is atomic with the decision", isTrue: written?.value == "2.1" && written?.revision == end.revision,
      DemoLedger.short(written?.value))
  }

  /// Two want different things, and nobody votes.
  private func runOut(_ swarm: HubSwarm, _ stage: DemoStage, _ ledger: DemoLedger) async throws {
    let key = try StateKey("demo/colour")
    var last: ProposalID?
    for (name, colour) in [("painter", "red"), ("printer", "blue")] as [(String, StateValue)] {
      last = try await swarm.join(as: name).consensus.propose(
        .init(
          DemoVotes.silence, electorate: [try AgentID("expert")], timeout: .milliseconds(500),
          about: .init(key, at: .revision(0)), fallback: .lww), onApproval: proposal(colour, for: key))
    }
    guard let last else { return }
    let (_, verdict) = try await decision(of: last, in: swarm)
    let settled = try await swarm.state.read("demo/colour")?.value
    stage.line("nobody votes in time", "\(verdict.decision.rawValue), the newest proposal wins")
    ledger.check("votes: decision without any votes", StateValue(verdict.decision.rawValue), equals: "timeout")
    ledger.check("votes: settled by last write wins", settled, equals: "blue")
  }

  /// The key changes while the vote is under way.
  private func comeTooLate(
    _ chair: HubMember, _ swarm: HubSwarm, _ stage: DemoStage, _ ledger: DemoLedger
  ) async throws {
    let key = try StateKey("demo/budget")
    let seen = try await chair.state.set("demo/budget", to: 100)
    let all = Threshold.unanimous
    let id = try await chair.consensus.propose(
      .init(
        "halve it", rule: .quorum(all, participation: all), electorate: [try AgentID("expert"), chair.agent],
        about: .init(key, at: .revision(seen.revision))), onApproval: proposal(50, for: key))
    try await swarm.join(as: "auditor").state.set("demo/budget", to: 70)
    try await chair.consensus.vote(.for, on: id)
    let (_, verdict) = try await decision(of: id, in: swarm)
    stage.line("changed during the vote", "\(verdict.decision.rawValue), nothing written")
    ledger.check("votes: written by a stale approval", isTrue: verdict.isApplied == false, "nothing")
    ledger.check("votes: the newer value stays", try await swarm.state.read("demo/budget")?.value, equals: 70)
  }
}

/// A voter of the demo, in a process of its own: it says the same to everything that it is asked in its session.
struct DemoVoter {
  let member: HubMember

  /// - Parameter answer: `{vote, weight}`.
  func vote(_ answer: StateValue?) async throws -> StateValue {
    guard let choice = answer?["vote"]?.stringValue.flatMap(Choice.init), let weight = answer?["weight"]?.intValue
    else {
      throw Failure(.usage, "--answer is missing")
    }
    let member = member
    try await member.presence.whileAlive(.init(weight: weight, heartbeatInterval: 15_000)) {
      try await member.listen { message in
        if case .voteWanted(let proposal) = message, proposal.record.specification.body != DemoVotes.silence {
          try await member.consensus.vote(choice, on: proposal.id)
        }
        return nil
      }
    }
    return .null
  }
}
