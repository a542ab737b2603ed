import MoaiCRDT
import Testing

@testable import MoaiFlow

/// A connection on which everything goes as JSON text and comes back, as between a client and a hub; what comes back must
/// be what was sent.
struct JSONConnection: SwarmConnection {
  let swarm: Swarm

  func answer(_ query: Query) async throws(SwarmError) -> Answer {
    let answer = try await swarm.answer(query)
    let copy: Answer
    do { copy = try Self.copy(answer) } catch { throw .engine(.failed("\(query): \(error)")) }
    #expect(copy == answer, "\(query)")
    return copy
  }

  func answer(_ query: Query, atLeast freshness: Freshness) async throws(SwarmError) -> Answer {
    try await answer(query)
  }

  func run<Value>(_ operation: SwarmOperation<Value>) async throws(SwarmError) -> Value {
    let value = try await swarm.run(operation)
    if let outcome = value as? Outcome { _ = try Self.copy(outcome) }
    do { try Self.checkRoundTrip(of: value) } catch { throw .engine(.failed("\(error)")) }
    return value
  }

  private static func checkRoundTrip(of value: Any) throws {
    func check(_ answer: Answer) throws { #expect(try copy(answer) == answer) }
    switch value {
    case let leases as [Lease] where !leases.isEmpty:
      #expect(try leases.map { try Lease(answer: parse($0.json)) } == leases)
    case let messages as [Message]: #expect(try messages.map { try Message(answer: parse($0.json)) } == messages)
    case let page as CatchUpPage: #expect(try CatchUpPage(answer: parse(page.json)) == page)
    case let status as AgentStatus: try check(.agent(status))
    case let status as TaskStatus: try check(.task(status))
    case let page as TaskPage: try check(.tasks(page))
    case let page as MessagePage: try check(.mail(page))
    case let page as AgentPage: try check(.agents(page))
    case let page as TopologyPage: try check(.topology(page))
    default: break
    }
  }

  func perform(_ request: Request) async throws(SwarmError) -> Outcome {
    try Self.copy(try await swarm.perform(request))
  }

  private static func copy(_ outcome: Outcome) throws(SwarmError) -> Outcome {
    do {
      switch outcome.result {
      case .refused(let refusal):
        let copy = try Refusal(answer: Self.parse(refusal.json))
        #expect(copy == refusal)
        return Outcome(revision: outcome.revision, refused: copy)
      case .state(let state):
        var fields = WireFields()
        fields.add("revision", .int(outcome.revision))
        fields.add("keys", .array(state.keys.map(\.json)))
        if outcome.isRepeat { fields.add("repeated", true) }
        let copy = try Outcome(batch: Self.parse(fields.json))
        #expect(copy == outcome)
        return copy
      case .replica(let replica):
        let copy = try ReplicaOutcome(answer: Self.parse(replica.json))
        #expect(copy == replica)
        return outcome
      case .agent(let agent):
        #expect(try AgentOutcome(answer: Self.parse(agent.json)) == agent)
        return outcome
      case .message(let message):
        guard case .sent(let ids, let recipients) = message, let id = ids.first else { return outcome }
        let fields: StateValue = ["id": StateValue(id.description), "recipients": .int(Int64(recipients))]
        #expect(try MessageOutcome(answer: Self.parse(fields)) == message)
        return outcome
      case .consensus(.voted(let proposal, let standing)):
        let fields = standing.json(of: proposal, at: outcome.revision)
        guard case .voted(proposal, let copy) = try ConsensusOutcome(vote: Self.parse(fields)) else { return outcome }
        #expect(copy.json(of: proposal, at: outcome.revision) == fields)
        return outcome
      case .task, .settings, .journal, .consensus, .reservation, .question: return outcome
      }
    } catch { throw .engine(.failed("\(error)")) }
  }

  func send(_ deltas: [ReplicaDelta], as author: AgentID, via: AgentID?) async throws(SwarmError) -> [Outcome] {
    var copies: [ReplicaDelta] = []
    for delta in deltas {
      do {
        let copy = try ReplicaDelta(json: JSONParser().parse(JSONWriter.text(delta.json)), at: .root)
        #expect(copy == delta && copy.hash == delta.hash)
        copies.append(copy)
      } catch { throw .engine(.failed("\(error)")) }
    }
    let outcomes = try await swarm.send(copies, as: author, via: via)
    for outcome in outcomes {
      guard case .replica(let result) = outcome.result else { continue }
      do { #expect(try ReplicaOutcome(answer: Self.parse(result.json)) == result) } catch {
        throw .engine(.failed("\(error)"))
      }
    }
    return outcomes
  }

  func rewind(
    _ request: RewindRequest, as author: AgentID, via: AgentID?, id: CommandID?, dryRun: Bool
  ) async throws(SwarmError) -> RewindReport {
    do {
      let copy = try RewindRequest(fields: Self.parse(request.fields.json))
      #expect(copy == request)
      let report = try await swarm.rewind(copy, as: author, via: via, id: id, dryRun: dryRun)
      #expect(try RewindReport(answer: Self.parse(report.json)) == report)
      return report
    } catch let error as SwarmError {
      throw error
    } catch { throw .engine(.failed("\(error)")) }
  }

  func follow(since: ChangesStart, matching filter: KeyFilter) -> ChangeFeed {
    swarm.follow(since: since, matching: filter)
  }

  private static func parse(_ json: StateValue) throws -> WireObject {
    try WireObject(answer: JSONParser().parse(JSONWriter.text(json)))
  }

  /// A proposal, if what a client reads of it says the same again. It does not get what applies without history.
  private static func sent(_ status: ProposalStatus, of json: StateValue) throws -> ProposalStatus {
    let copy = try ProposalStatus(answer: parse(json))
    #expect((json["votes"] == nil ? copy.shortJSON : copy.json) == json)
    return status
  }

  private static func copy(_ answer: Answer) throws -> Answer {
    switch answer {
    case .value(let reading): .value(try reading.map { try StateReading(answer: parse($0.json)) })
    case .keys(let page): .keys(try KeyPage(answer: parse(page.json)))
    case .changes(let page):
      .changes(try ChangesPage(answer: parse(page.json(withOriginsAs: .delta))))
    case .settings(let settings, let revision):
      .settings(try SwarmSettings(answer: parse(settings.json)), revision: revision)
    case .status(let status): .status(try SwarmStatus(answer: parse(status.json(settings: SwarmSettings()))))
    case .history(let page): .history(try HistoryPage(answer: parse(page.json)))
    case .explanation(let explanation):
      .explanation(try explanation.map { try KeyExplanation(answer: parse($0.json)) })
    case .replica(let status): .replica(try status.map { try ReplicaStatus(answer: parse($0.json)) })
    case .task(let status): .task(try status.map { try TaskStatus(answer: parse($0.json)) })
    case .mail(let page): .mail(try MessagePage(answer: parse(page.json)))
    case .tasks(let page): .tasks(try TaskPage(answer: parse(page.json)))
    case .agent(let status): .agent(try status.map { try AgentStatus(answer: parse($0.json)) })
    case .topology(let page): .topology(try TopologyPage(answer: parse(page.json)))
    case .agents(let page): .agents(try AgentPage(answer: parse(page.json)))
    case .proposal(let status): .proposal(try status.map { try sent($0, of: $0.json) })
    case .proposals(let page):
      .proposals(
        ProposalPage(
          proposals: try page.proposals.map { try sent($0, of: $0.shortJSON) }, next: page.next,
          revision: page.revision,
          statistics: try ProposalPage(answer: parse(page.json)).statistics))
    case .operation: answer
    case .replicas(let statuses): .replicas(try statuses.map { try ReplicaStatus(answer: parse($0.json)) })
    }
  }
}
