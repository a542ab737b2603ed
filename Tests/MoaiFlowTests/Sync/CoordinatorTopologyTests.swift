import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Synchronization
import Testing

@Suite(.patience) struct CoordinatorTopologyTests {
  @Test func aValueReachesOnlyTheNeighboursAndARingClosesItsGaps() async throws {
    let coordinator = SwarmCoordinator(topology: .ring)
    let received = Mutex<Set<String>>([])
    for name in ["a", "b", "c", "d", "e"] {
      try await coordinator.register(name) { message in
        if case .data(let value, let sender) = message {
          received.withLock { _ = $0.insert("\(sender)\(name)\(value)") }
        }
        return nil
      }
    }
    try await coordinator.send(1, toNeighboursOf: AgentID("c"))
    try await eventually { received.withLock { $0.count == 2 } }
    await coordinator.unregister("b")
    try await coordinator.send(2, toNeighboursOf: AgentID("c"))
    try await eventually { received.withLock { $0 == ["cb1", "cd1", "ca2", "cd2"] } }
    let gone = try AgentID("b")
    await #expect(throws: CoordinatorError.unknownAgent(gone)) { try await coordinator.send(3, toNeighboursOf: gone) }
  }

  @Test func aStarHasItsCenterAndATreeSurvivesAnInvalidWidth() async throws {
    let star = try SwarmCoordinator(topology: .init(.star, center: "lead"))
    let tree = SwarmCoordinator(topology: .init(.hierarchical, width: 0))
    for name in ["ann", "ben", "lead"] {
      for coordinator in [star, tree] { try await coordinator.register(name, holding: [:]) }
    }
    let ends = try (AgentID("ann"), AgentID("ben"))
    #expect(await star.topology.path(from: ends.0, to: ends.1)?.map(\.description) == ["ann", "lead", "ben"])
    #expect(await tree.topology.path(from: ends.0, to: ends.1) == [ends.0, ends.1])
  }
}
