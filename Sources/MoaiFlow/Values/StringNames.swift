public import MoaiCRDT

// Overloads that take a key or an agent's name as a string, and throw if it is invalid.
//
// `StateKey` and `AgentID` must not be expressible by literals. Swift would then treat `try StateKey("")` as a literal
// (SE-0213), which cannot throw. The overloads are disfavored, so that `.init("name")` and `[]` keep their types.

extension StateVersion {
  /// Creates a version of the key with this name.
  @_disfavoredOverload
  public init(
    key: String, value: StateValue, version: Int64, timestamp: Timestamp, agent: String,
    vectorClock: VectorClock<UTF8String>? = nil, crdtType: CRDTType? = nil, crdtState: ResolutionState? = nil,
    metadata: StateObject = .empty, limits: ValueLimits = .default
  ) throws(StateVersionError) {
    let valid: StateKey
    do { valid = try StateKey(key) } catch { throw StateVersionError("state_key", error.problem) }
    try self.init(
      key: valid, value: value, version: version, timestamp: timestamp, agent: UTF8String(agent),
      vectorClock: vectorClock, crdtType: crdtType, crdtState: crdtState, metadata: metadata, limits: limits)
  }
}

extension WriteRequest {
  /// Creates a write to the key with this name.
  @_disfavoredOverload
  public init(
    _ key: String, _ content: Content, base: RevisionReference? = nil, ifRevision: RevisionReference? = nil,
    type: CRDTType? = nil, strategy: KeyStrategy? = nil
  ) throws(NameError) {
    self.init(try StateKey(key), content, base: base, ifRevision: ifRevision, type: type, strategy: strategy)
  }

  /// Creates a write to the document with this name.
  @_disfavoredOverload
  public init(
    _ key: String, document: DocumentWrite, ifRevision: RevisionReference? = nil, type: CRDTType? = nil
  ) throws(NameError) {
    self.init(try StateKey(key), document: document, ifRevision: ifRevision, type: type)
  }
}

extension ProposalSpecification.Subject {
  /// Refers to the key with this name.
  @_disfavoredOverload
  public init(_ key: String, at revision: RevisionReference) throws(NameError) {
    self.init(try StateKey(key), at: revision)
  }
}

extension ProposalSpecification {
  /// Creates a proposal on which only the named agents vote.
  @_disfavoredOverload
  public init(
    _ body: StateValue, rule: VotingRule = .quorum(), electorate: [String], timeout: Duration = .seconds(60),
    about subject: Subject? = nil, fallback: Fallback? = nil
  ) throws(NameError) {
    let agents = try electorate.map { name throws(NameError) in try AgentID(name) }
    self.init(body, rule: rule, electorate: agents, timeout: timeout, about: subject, fallback: fallback)
  }
}

extension Question {
  /// Creates a question for the named person.
  @_disfavoredOverload
  public init(
    _ text: String, choices: [String] = [], person: String, role: String? = nil, timeout: Duration = .seconds(86_400),
    fallback: String? = nil
  ) throws(NameError) {
    self.init(text, choices: choices, person: try AgentID(person), role: role, timeout: timeout, fallback: fallback)
  }
}

extension TopologyPlan {
  /// Creates a plan with the named agent at its center.
  @_disfavoredOverload
  public init(_ kind: Kind, center: String, width: Int = 8) throws(NameError) {
    self.init(kind, center: try AgentID(center), width: width)
  }
}

extension RewindRequest.Target {
  /// The writes of the named agent after a revision.
  @_disfavoredOverload
  public static func agent(_ name: String, since: RevisionReference) throws(NameError) -> Self {
    .agent(try AgentID(name), since: since)
  }
}

extension SwarmCoordinator {
  /// Registers the agent with this name.
  @_disfavoredOverload
  public func register(_ agent: String, handler: @escaping Handler) async throws(NameError) {
    await register(try AgentID(agent), handler: handler)
  }

  /// Unregisters the agent with this name, if there is one.
  @_disfavoredOverload
  public func unregister(_ agent: String) async {
    if let agent = try? AgentID(agent) { await unregister(agent) }
  }

  /// Sends a message to the agent with this name.
  ///
  /// - Throws: `NameError` or ``CoordinatorError``.
  @_disfavoredOverload
  public func send(_ message: AgentMessage, to agent: String) throws {
    try send(message, to: try AgentID(agent))
  }
}
