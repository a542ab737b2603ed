import MoaiCRDT

extension AgentStatus {
  package static let form = JSONRecord<AgentStatus>(
    .all(of: \.profile, AgentProfile.form), .field("agent_id", \.agent, .author),
    .field("incarnation", \.incarnation, .integer), .field("revision", \.revision, .integer),
    .field("health", \.standing.health, .word), .field("stuck", \.standing.isStuck, .flag),
    .field("suspicion", \.suspicion, .number), .nullable("last_seen", \.lastSeen, .instant),
    .field("registered_at", \.registeredAt, .instant), .optional("failed_at", \.failedAt, .instant),
    .optional("failed_revision", \.failedRevision, .integer),
    .optional("last_sign", \.lastSign, .orNull(.instant)), .field("leases", \.leases, .list(HeldLease.form.form)),
    .nullable("silence_ms", \.standing.silence, .integer), .all(of: \.standing.heartbeat, Heartbeat.form),
    make: AgentStatus.init)

  private init(
    profile: AgentProfile, agent: AgentID, incarnation: Revision, revision: Revision, health: AgentHealth,
    isStuck: Bool, suspicion: Double, lastSeen: Int64?, registeredAt: Int64, failedAt: Int64?,
    failedRevision: Revision?, lastSign: Int64??, leases: [HeldLease], silence: Int64?, heartbeat: Heartbeat
  ) {
    self.init(
      agent: agent, incarnation: incarnation, revision: revision, profile: profile, registeredAt: registeredAt,
      failure: failedAt.map {
        AgentFailure(revision: failedRevision ?? revision, time: $0, lastSign: lastSign ?? nil)
      },
      standing: AgentStanding(
        health: health, isStuck: isStuck, level: suspicion, silence: silence, heartbeat: heartbeat),
      lastSeen: lastSeen, leases: leases)
  }

  /// To two digits, as people read it.
  private var suspicion: Double { (min(standing.level, 1_000) * 100).rounded() / 100 }
  private var failedAt: Int64? { failure?.time }
  private var failedRevision: Revision? { failure?.revision }
  private var lastSign: Int64?? { failure.map(\.lastSign) }

  package var json: StateValue { AgentStatus.form.json(of: self) }

  package init(answer fields: WireObject) throws(WireError) { self = try AgentStatus.form.read(fields) }
}

extension HeldLease {
  fileprivate static let form = JSONRecord<HeldLease>(
    .field("id", \.task, .task), .field("token", \.token, .lease), .field("expires_at", \.expiresAt, .instant),
    .field("lease_ms", \.milliseconds, .integer)
  ) { _, token, expiresAt, milliseconds in HeldLease(token: token, expiresAt: expiresAt, milliseconds: milliseconds) }
}

extension AgentProfile {
  fileprivate static let form = JSONRecord<AgentProfile>(
    .field("capabilities", \.capabilities, .list(.text)), .field("weight", \.weight, .integer),
    .nullable("capacity", \.capacity, .integer), .field("heartbeat_interval_ms", \.heartbeatInterval, .integer),
    .optional("public_key", \.publicKey, .base64), .field("metadata", \.metadata, .object)
  ) { capabilities, weight, capacity, interval, key, metadata in
    var profile = AgentProfile()
    (profile.capabilities, profile.weight, profile.capacity) = (capabilities, weight, capacity)
    (profile.heartbeatInterval, profile.publicKey, profile.metadata) = (interval, key, metadata)
    return profile
  }
}

extension AgentProfile.Change {
  /// What a registration gives; a `capacity` of null is none.
  package static let form = JSONRecord<AgentProfile.Change>(
    .optional("capabilities", \.capabilities, .list(.string, atMost: ListLimit.names)),
    .optional("weight", \.weight, .integer),
    .optional("capacity", \.capacity, .orNull(.integer)),
    .optional("heartbeat_interval_ms", \.heartbeatInterval, .integer),
    .optional("public_key", \.publicKey, .base64), .optional("metadata", \.metadata, .object)
  ) {
    AgentProfile.Change(
      capabilities: $0, weight: $1, capacity: $2, heartbeatInterval: $3, publicKey: $4, metadata: $5)
  }

  package var json: StateValue { AgentProfile.Change.form.json(of: self) }
}

extension Heartbeat {
  package static let form = JSONRecord<Heartbeat>(
    .optional("busy_for_ms", \.busyMilliseconds, .integer(in: Int64(0)...Int64.max)),
    .optional("progress", \.progress, .anythingButNull), .optional("status", \.status, .anythingButNull)
  ) { Heartbeat(busyMilliseconds: $0, progress: $1, status: $2) }
}

extension AgentPage {
  package static let form = JSONRecord<AgentPage>(
    .field("agents", \.agents, .list(AgentStatus.form.form)), .nullable("next", \.next, .author),
    .field("revision", \.revision, .integer)
  ) { AgentPage(agents: $0, next: $1, revision: $2) }

  package var json: StateValue { AgentPage.form.json(of: self) }

  package init(answer fields: WireObject) throws(WireError) { self = try AgentPage.form.read(fields) }
}

extension AgentEvent {
  private static let form = JSONRecord<AgentEvent>(
    .field("agent_id", \.agent, .author), .field("incarnation", \.incarnation, .integer),
    .field("change", \.kind, .word)
  ) { AgentEvent(kind: $2, agent: $0, incarnation: $1) }

  package var json: StateValue { AgentEvent.form.json(of: self) }

  package init(answer fields: WireObject) throws(WireError) { self = try AgentEvent.form.read(fields) }
}

extension HealthReport {
  private static let form = JSONRecord<HealthReport>(
    .field("agent_id", \.agent, .author), .field("incarnation", \.incarnation, .integer),
    .field("health", \.health, .word), .field("stuck", \.isStuck, .flag), .field("silence_ms", \.silence, .integer)
  ) { HealthReport(agent: $0, incarnation: $1, health: $2, isStuck: $3, silence: $4) }

  package var json: StateValue { HealthReport.form.json(of: self) }

  package init(answer fields: WireObject) throws(WireError) { self = try HealthReport.form.read(fields) }
}

extension AgentCommand: FacetCommand {
  var name: UTF8String { "agent" }

  var summary: String {
    switch self {
    case .register(let agent, _): "register \(agent)"
    case .unregister(let agent): "unregister \(agent)"
    case .fail(let agent, let incarnation, _): "\(agent) has failed (incarnation \(incarnation))"
    case .recover(let agent, let incarnation): "\(agent) has recovered (incarnation \(incarnation))"
    case .acknowledge(let agent, _): "\(agent) has acknowledged a catch-up"
    }
  }

  /// In a log: `{register: {agent_id, …}}`, `{unregister: agent}`, `{fail: {agent_id, incarnation, last_sign?}}`, `{recover:
  /// {agent_id, incarnation}}` or `{acknowledge: {agent_id}}`.
  var json: StateValue {
    var content = WireFields()
    content.add("agent_id", .string(agent.name))
    let name: UTF8String
    switch self {
    case .register(_, let change):
      name = "register"
      content.add(AgentProfile.Change.form.fields(of: change))
    case .unregister: name = "unregister"
    case .fail(_, let incarnation, let lastSign):
      name = "fail"
      content.add("incarnation", integer: incarnation)
      content.add("last_sign", lastSign.map { StateValue(Timestamp(milliseconds: $0).rfc3339) })
    case .recover(_, let incarnation):
      name = "recover"
      content.add("incarnation", integer: incarnation)
    case .acknowledge: name = "acknowledge"
    }
    var fields = WireFields()
    fields.add(name, content.json)
    return fields.json
  }
}

extension AgentOutcome: FacetOutcome {
  static let tag: UInt8 = 10

  var result: Outcome.Result { .agent(self) }
  var name: UTF8String { "agent" }
  var summary: String { self == .unchanged ? "nothing changed" : "applied" }

  /// `{registered: incarnation, new}`, `{unregistered: true}`, `{failed: true}`, `{recovered: true}` or `{unchanged: true}`.
  package var json: StateValue {
    switch self {
    case .registered(let incarnation, let isNew): ["registered": .int(incarnation), "new": .bool(isNew)]
    case .unregistered: ["unregistered": true]
    case .failed: ["failed": true]
    case .recovered: ["recovered": true]
    case .acknowledged: ["acknowledged": true]
    case .unchanged: ["unchanged": true]
    }
  }
}
