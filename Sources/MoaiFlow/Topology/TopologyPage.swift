import MoaiCRDT

/// Asks how a swarm's agents are linked.
public struct TopologyQuery: Sendable, Hashable {
  /// Whose way to whom is wanted, too.
  public struct Journey: Sendable, Hashable {
    public let sender: AgentID
    public let recipient: AgentID

    public init(from sender: AgentID, to recipient: AgentID) {
      self.sender = sender
      self.recipient = recipient
    }
  }

  public var journey: Journey?
  public var after: AgentID?
  /// Agents in one page: at most 1,000.
  public var limit: Int

  public init(_ journey: Journey? = nil, after: AgentID? = nil, limit: Int = 100) {
    self.journey = journey
    self.after = after
    self.limit = limit
  }
}

/// How the agents of a swarm are linked, and how they are, in the order of their names.
public struct TopologyPage: Sendable, Hashable {
  public struct Member: Sendable, Hashable {
    public let agent: AgentID
    public let health: AgentHealth
    public let isStuck: Bool
    /// With whom it is linked: the first ``TopologyPage/linksNamed``.
    public let links: [AgentID]
    public let linkCount: Int

    package init(agent: AgentID, health: AgentHealth, isStuck: Bool, links: [AgentID], linkCount: Int) {
      self.agent = agent
      self.health = health
      self.isStuck = isStuck
      self.links = links
      self.linkCount = linkCount
    }
  }

  public let plan: TopologyPlan
  public let shape: Topology.Shape
  public let members: [Member]
  public let linkCount: Int
  /// The way that was asked for; nil: there is none, or none was asked for.
  public let path: [AgentID]?
  /// The name to go on after; nil at the end.
  public let next: AgentID?
  public let revision: Revision

  /// In a mesh of many each one's links would name all others.
  public static let linksNamed = 100

  package init(
    plan: TopologyPlan, shape: Topology.Shape, members: [Member], linkCount: Int, path: [AgentID]?, next: AgentID?,
    revision: Revision
  ) {
    self.plan = plan
    self.shape = shape
    self.members = members
    self.linkCount = linkCount
    self.path = path
    self.next = next
    self.revision = revision
  }
}

/// Reads how a swarm's agents are linked.
public struct TopologyReader: Sendable {
  let connection: any SwarmConnection

  public init(connection: any SwarmConnection) {
    self.connection = connection
  }

  /// A page of the agents and their links, with the way from one to another if that is asked for.
  public func read(_ query: TopologyQuery = TopologyQuery()) async throws(SwarmError) -> TopologyPage {
    try await connection.run(.topology(query))
  }
}

extension Swarm {
  /// How the agents are linked.
  public nonisolated var topology: TopologyReader { TopologyReader(connection: self) }
}

extension SwarmMachine {
  mutating func topologyPage(_ query: TopologyQuery) throws(SwarmError) -> TopologyPage {
    let agents = agents(after: query.after, limit: try Swarm.checked(query.limit))
    let topology = core.topology()
    let members = agents.agents.map { status in
      TopologyPage.Member(
        agent: status.agent, health: status.standing.health, isStuck: status.standing.isStuck,
        links: topology.neighbours(of: status.agent, limit: TopologyPage.linksNamed),
        linkCount: topology.linkCount(of: status.agent))
    }
    return TopologyPage(
      plan: topology.plan, shape: topology.shape, members: members, linkCount: topology.linkCount,
      path: query.journey.flatMap { topology.path(from: $0.sender, to: $0.recipient) }, next: agents.next,
      revision: agents.revision)
  }
}
