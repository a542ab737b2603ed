import MoaiCRDT
import Testing

@testable import MoaiFlow

/// Links and paths, against what their words say and against a search along the links (rule §7.5).
struct TopologyTests {
  private static let plans: [TopologyPlan] =
    TopologyPlan.Kind.allCases.map { TopologyPlan($0) }
    + [2, 3].flatMap { width in [TopologyPlan(.hierarchical, width: width), TopologyPlan(.adaptive, width: width)] }

  private static func agents(_ count: Int) throws -> [AgentID] {
    try (0..<count).map { try AgentID("a\($0)") }
  }

  /// Breadth first, over links as they are told.
  private func distances(from start: AgentID, in topology: Topology) -> [AgentID: Int] {
    var found = [start: 0]
    var queue = [start]
    while let agent = queue.first {
      queue.removeFirst()
      for next in topology.neighbours(of: agent) where found[next] == nil {
        found[next] = (found[agent] ?? 0) + 1
        queue.append(next)
      }
    }
    return found
  }

  @Test("§7.5 links go both ways, everybody is reached, and no way is shorter than the path", arguments: plans)
  func paths(plan: TopologyPlan) throws {
    for count in 0...14 {
      let agents = try TopologyTests.agents(count)
      for center in [nil, agents.last, agents.dropFirst().first, try AgentID("stranger")] {
        var plan = plan
        plan.center = center
        let topology = Topology(plan, of: agents.reversed())
        var links = 0
        for agent in agents {
          let neighbours = topology.neighbours(of: agent)
          links += neighbours.count
          #expect(topology.linkCount(of: agent) == neighbours.count)
          #expect(topology.neighbours(of: agent, limit: 2) == Array(neighbours.prefix(2)))
          #expect(Set(neighbours).count == neighbours.count && !neighbours.contains(agent))
          #expect(neighbours.allSatisfy { topology.neighbours(of: $0).contains(agent) })
          let distances = distances(from: agent, in: topology)
          for other in agents {
            let path = try #require(topology.path(from: agent, to: other))
            #expect(path.first == agent && path.last == other && path.count - 1 == distances[other])
            #expect(zip(path, path.dropFirst()).allSatisfy { topology.neighbours(of: $0).contains($1) })
          }
        }
        #expect(links == 2 * topology.linkCount, "\(count) agents")
        #expect(try topology.path(from: AgentID("stranger"), to: agents.first ?? AgentID("x")) == nil)
      }
    }
  }

  @Test("§7.5 each shape is what its name says")
  func shapes() throws {
    let agents = try TopologyTests.agents(10)
    func degrees(_ plan: TopologyPlan, _ count: Int = 10) -> [Int] {
      let topology = Topology(plan, of: agents.prefix(count))
      return agents.prefix(count).map { topology.neighbours(of: $0).count }
    }
    #expect(degrees(.init(.mesh)) == Array(repeating: 9, count: 10))
    #expect(degrees(.init(.star, center: agents[3])) == [1, 1, 1, 9, 1, 1, 1, 1, 1, 1])
    #expect(degrees(.init(.ring)) == Array(repeating: 2, count: 10))
    #expect(degrees(.init(.hierarchical, width: 3)) == [3, 4, 4, 1, 1, 1, 1, 1, 1, 1])
    #expect(degrees(.init(.adaptive, width: 3), 4) == [3, 3, 3, 3], "a mesh while nobody has more than 3 links")
    #expect(degrees(.init(.adaptive, width: 3), 5) == [3, 2, 1, 1, 1])
  }
}

/// Messages along the links of a swarm (rule §7.5).
@Suite struct RoutedMessageTests {
  private let bench: SwarmBench
  private let swarm: Swarm
  private let members: [SwarmMember]

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    var members: [SwarmMember] = []
    for name in ["ann", "bob", "cid", "dan", "eve"] {
      members.append(try await swarm.join(as: name))
      try await members.last?.presence.register()
    }
    self.members = members
  }

  private func link(_ plan: TopologyPlan) async throws {
    var settings = try await swarm.settings().settings
    settings.topology = plan
    _ = try await swarm.replaceSettings(settings, as: .operator)
  }

  private func send(_ body: StateValue, from sender: Int, to recipient: Int?) async throws {
    let to = recipient.map { OutgoingMessage.Recipient.agent(members[$0].agent) } ?? .everyone
    try await members[sender].messages.send(OutgoingMessage(to: to, body, isRouted: true))
  }

  /// What lies in a mailbox: bodies and paths.
  private func mail(_ member: Int) async throws -> [String] {
    try await members[member].messages.peek().messages.map { message in
      "\(message.body): \((message.path ?? []).map(\.description).joined(separator: " "))"
    }
  }

  /// Declares somebody failed, by silence.
  private func fail(_ number: Int) async throws {
    for _ in 0..<100 {
      bench.monotonic.now += 500
      for (index, member) in members.enumerated() where index != number { await swarm.hear(member.agent) }
      await swarm.superviseAgents(now: bench.time.now)
    }
    try await swarm.until(writing: false)
  }

  @Test("§7.5 a message goes along the links and says its path; a broadcast comes to each once")
  func routed() async throws {
    try await link(.init(.star, center: members[2].agent))
    try await send(1, from: 0, to: 4)
    try await send(2, from: 0, to: nil)
    #expect(try await mail(4) == ["1: ann cid eve", "2: ann cid eve"])
    #expect(try await mail(2) == ["2: ann cid"])
    #expect(try await mail(0) == [])
    let received = try await members[4].messages.receive()
    #expect(received.first?.path?.count == 3)
    try await members[0].messages.send(to: "eve", 3)
    #expect(try await members[4].messages.receive().first?.path == nil, "plain mail ignores the topology")
  }

  @Test("§7.5 whoever has failed is gone round, and cannot be reached; mail waits for him")
  func healing() async throws {
    try await link(.init(.ring))
    try await send(1, from: 0, to: 2)
    try await fail(1)
    try await send(2, from: 0, to: 2)
    #expect(try await mail(2) == ["1: ann bob cid", "2: ann cid"])
    for (sender, recipient, blamed) in [(0, 1, 1), (1, 0, 1)] {
      // Whoever speaks recovers; this is about the moment before.
      let message = OutgoingMessage(to: .agent(members[recipient].agent), 3, isRouted: true)
      let entry = Entry(
        author: members[sender].agent, id: CommandID(high: 7, low: UInt64(sender)), requestHash: 0,
        command: .message(.send([message]), swarm.epoch))
      let outcome = try await swarm.submit(entry).get().outcome
      #expect(outcome.result == .refused(.message(.unreachable(members[blamed].agent))))
    }
    try await members[0].messages.send(to: "bob", "mail")
    try await send("all", from: 0, to: nil)
    #expect(try await mail(1) == ["\"mail\": "])
    let stranger = try await swarm.join(as: "stranger")
    let error = await swarmError {
      try await stranger.messages.send(OutgoingMessage(to: .everyone, 1, isRouted: true))
    }
    #expect(error == .refused(.message(.unreachable(stranger.agent))))
  }

  @Test("§7.5 linking the agents in another way keeps every agent and message, and a restart keeps the paths")
  func switching() async throws {
    for (number, kind) in TopologyPlan.Kind.allCases.enumerated() {
      try await link(.init(kind, width: 2))
      try await send(.int(Int64(number)), from: 0, to: nil)
      let page = try await swarm.topology.read(.init(.init(from: members[1].agent, to: members[4].agent)))
      #expect(page.plan.kind == kind && page.members.count == 5 && page.path?.last == members[4].agent)
    }
    let before = try await mail(4)
    #expect(before.count == TopologyPlan.Kind.allCases.count)
    let fingerprint = await swarm.fingerprint
    try await swarm.close()
    let again = try await bench.open()
    #expect(await again.fingerprint == fingerprint)
    let after = try await again.join(as: "eve").messages.peek().messages
    #expect(after.map { $0.path?.count } == [2, 2, 2, 3, 3], "as the links were when each was sent")
    var settings = try await again.settings().settings
    settings.topology.width = 0
    let error = await swarmError { _ = try await again.replaceSettings(settings, as: .operator) }
    guard case .refused(.settings)? = error else {
      Issue.record("nobody has room below him: \(String(describing: error))")
      return
    }
  }
}
