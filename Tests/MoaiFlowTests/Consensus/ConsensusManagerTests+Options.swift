import MoaiCRDT
import Testing

@testable import MoaiFlow

extension ConsensusManagerTests {
  private func proposal(
    options: [String] = [], late: Bool = false, electorate: [AgentID]? = nil
  ) async throws -> ProposalID {
    var specification = ProposalSpecification("which?", electorate: electorate)
    (specification.options, specification.admitsLateVoters) = (options, late)
    return try await alice.consensus.propose(specification)
  }

  @Test("§8.6 an option wins when its own votes reach the threshold")
  func optionWins() async throws {
    let id = try await proposal(options: ["a", "b"])
    try await alice.consensus.vote(.for, option: "a", reason: "simple", on: id)
    #expect(try await bob.consensus.vote(.for, option: "b", reason: nil, on: id) == nil)
    let replayed = try await bench.open()
    try await swarm.close()
    let loaded = try await bench.open()
    #expect(try await loaded.proposals.status(of: id) == replayed.proposals.status(of: id))
    let verdict = try await loaded.join(as: "alice").consensus.vote(.for, option: "b", reason: "convinced", on: id)
    let status = try #require(try await loaded.proposals.status(of: id))
    #expect(verdict?.decision == .approved && status.record.winner == "b" && status.record.optionVotes == [0, 2])
    #expect(status.record.votes[alice.agent]?.reason == "convinced")
    #expect(try ProposalStatus(answer: try WireObject(answer: status.json, at: .root)).json == status.json)
  }

  @Test("§8.6 a proposal is rejected if no option can reach the threshold")
  func splitVote() async throws {
    let id = try await proposal(options: ["a", "b", "c"])
    for (member, option) in zip([alice, bob, carol], ["a", "b", "c"]) {
      try await member.consensus.vote(.for, option: option, reason: nil, on: id)
    }
    #expect(try await status(id).decision == .rejected)
    #expect(try await status(id).record.winner == nil)
  }

  @Test("§8.6 a vote for a proposal with options must name one of them")
  func missingOption() async throws {
    let id = try await proposal(options: ["a", "b"])
    let expected = SwarmError.invalid(field: "/option", #"must be one of "a", "b""#)
    #expect(await swarmError { try await bob.consensus.vote(.for, on: id) } == expected)
    #expect(await swarmError { try await bob.consensus.vote(.for, option: "c", reason: nil, on: id) } == expected)
  }

  @Test("§8.6 an agent that registers later may vote only if the proposal allows it")
  func lateVoters() async throws {
    let dan = try await swarm.join(as: "dan")
    let (closed, open) = (try await proposal(), try await proposal(late: true))
    let named = try await proposal(late: true, electorate: [alice.agent, dan.agent])
    #expect(
      await refusal { try await dan.consensus.vote(.for, on: open) } == .consensus(.notInElectorate(open, dan.agent)))
    try await dan.presence.register(.init())
    for id in [open, named] { try await dan.consensus.vote(.for, on: id) }
    #expect(try await [status(open).participants, status(named).participants] == [4, 2])
    #expect(await refusal { try await dan.consensus.vote(.for, on: closed) } != nil)
    #expect(await refusal { try await bob.consensus.vote(.for, on: named) } != nil)
  }
}
