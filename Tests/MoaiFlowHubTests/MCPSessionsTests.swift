import Dispatch
import MoaiFlow
import Synchronization
import Testing

@testable import MoaiFlowHub

@Suite struct MCPSessionsTests {
  @Test func idleSessionsOfPastLoginsAreForgotten() throws {
    let owners = try (0..<41_000).map { MCPSessions.Owner(agent: try AgentID("a\($0)"), swarm: .default, token: nil) }
    let sessions = MCPSessions(hub: "hub")
    let id = CommandID(hashing: "session")
    let names = owners.map { sessions.begin(id, of: $0) }
    #expect(sessions.find(names[0], of: owners[0]) == nil)
    #expect(sessions.find(names[30_000], of: owners[30_000]) != nil)
  }

  @Test func concurrentRequestsAdoptASessionOnce() throws {
    let agents = try (0..<20_000).map { try AgentID("agent-\($0)") }
    let owners = agents.map { MCPSessions.Owner(agent: $0, swarm: .default, token: nil) }
    let sessions = MCPSessions(hub: "new")
    let found = Mutex<Set<ObjectIdentifier>>([])
    DispatchQueue.concurrentPerform(iterations: 4) { _ in
      let own = owners.compactMap { sessions.find("old-1", of: $0) }
      found.withLock { $0.formUnion(own.map { ObjectIdentifier($0) }) }
    }
    let count = found.withLock { $0.count }
    #expect(count == owners.count)
  }
}
