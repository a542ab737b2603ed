/// A participant with a name: the only way to write, so that every write has an author.
public struct SwarmMember: Sendable {
  public let agent: AgentID
  public let state: StateSynchronizer
  public let memory: MemoryProvider
  public let tasks: TaskAllocator
  public let consensus: ConsensusManager
  public let messages: MessageQueue
  /// Its registration and its signs of life.
  public let presence: AgentPresence
  private let swarm: Swarm

  fileprivate init(_ agent: AgentID, of swarm: Swarm, via: AgentID?) {
    (self.agent, self.swarm) = (agent, swarm)
    state = StateSynchronizer(connection: swarm, coordinator: swarm.everybody, agent: agent, via: via)
    memory = MemoryProvider(connection: swarm, volatile: swarm.volatileMemory, agent: agent, via: via)
    tasks = TaskAllocator(connection: swarm, agent: agent, via: via)
    consensus = ConsensusManager(connection: swarm, agent: agent, via: via)
    messages = MessageQueue(connection: swarm, agent: agent, via: via)
    presence = AgentPresence(connection: swarm, agent: agent, via: via)
  }

  /// Opens this agent's session. `handler` receives its messages one at a time, and can answer full syncs and votes.
  ///
  /// It first receives the messages and proposals that are already waiting for the agent.
  public func listen(_ handler: @escaping SwarmCoordinator.Handler) async {
    let session = MemberSession(of: agent, in: swarm, handler)
    let news = Promise<SessionNews?>()
    let telling = Task {
      if let first = await news.value { await session.tell(first) }
    }
    await swarm.coordinator.register(agent, as: .member) {
      try await session.hear($0)
    } end: {
      session.end()
      telling.cancel()
    }
    news.keep(await swarm.attend(session, since: nil))
  }

  /// Closes this agent's session.
  public func stopListening() async {
    await swarm.coordinator.unregister(agent)
  }
}

extension Swarm {
  /// Shared state for reading.
  public nonisolated var state: StateReader {
    StateReader(connection: self, coordinator: everybody)
  }

  /// Namespaced memory for reading.
  public nonisolated var memory: MemoryReader {
    MemoryReader(connection: self, volatile: volatileMemory)
  }

  /// Takes part as an agent.
  ///
  /// `via`: the host that acts for the agent; entries name it beside their author.
  /// - Throws: `.invalid` if the name is not allowed (rule §1.1).
  public nonisolated func join(as agent: String, via: AgentID? = nil) async throws(SwarmError) -> SwarmMember {
    do { return SwarmMember(try AgentID(agent), of: self, via: via) } catch {
      throw .invalid(field: "/agent_id", error.problem)
    }
  }
}
