import MoaiCRDT

/// A heartbeat that another hub received.
struct ForwardedHeartbeat: Sendable, Hashable {
  let agent: AgentID
  /// Milliseconds since the heartbeat.
  let silence: Int64
  let heartbeat: Heartbeat
}

/// A period during which an agent at another hub may be silent.
struct ForwardedGracePeriod: Sendable, Hashable {
  let agent: AgentID
  /// The remaining time.
  let milliseconds: Int64
}

/// A message between the hubs of one swarm that bypasses the journal.
///
/// Delivery is best effort. Receivers must ignore messages that they cannot decode.
enum GossipMessage: Sendable, Hashable {
  /// The maximum number of heartbeats or grace periods in one message.
  static let signLimit = 500

  case signs([ForwardedHeartbeat])
  /// Asks whether another hub serves the swarm.
  case ping
  /// Replies that this hub serves the swarm, so leases can be renewed here.
  case pong
  /// Reports the sender's applied revision.
  case place(HubProgress)
  /// Extends a full sync to the agents of all hubs.
  case sync(SyncMessage)
  /// Names agents that must not be declared failed for being silent.
  case vouchings([ForwardedGracePeriod])
  /// Reports that the sender has deleted the swarm. The receiver checks that with the journal.
  case deleted

  private static let version: UInt8 = 1

  func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.byte(GossipMessage.version)
    switch self {
    case .signs(let signs):
      writer.byte(1)
      writer.count(signs.count)
      for sign in signs {
        writer.string(sign.agent.name.string)
        writer.signed(sign.silence)
        writer.signed(sign.heartbeat.busyMilliseconds ?? 0)
        for value in [sign.heartbeat.progress, sign.heartbeat.status] {
          writer.bool(value != nil)
          value?.encode(into: &writer)
        }
      }
    case .ping: writer.byte(2)
    case .pong: writer.byte(3)
    case .deleted: writer.byte(7)
    case .place(let place):
      writer.byte(4)
      place.encode(into: &writer)
    case .sync(let message):
      writer.byte(5)
      message.encode(into: &writer)
    case .vouchings(let vouchings):
      writer.byte(6)
      writer.count(vouchings.count)
      for vouching in vouchings {
        writer.string(vouching.agent.name.string)
        writer.signed(vouching.milliseconds)
      }
    }
    return writer.bytes
  }

  init(decoding bytes: [UInt8]) throws(DecodingFailure) {
    var reader = ByteReader(bytes)
    let version = try reader.byte("message.version")
    guard version == GossipMessage.version else {
      throw reader.failure(.unknownVersion(UInt64(version)), "message.version")
    }
    switch try reader.byte("message") {
    case 1:
      var signs: [ForwardedHeartbeat] = []
      for _ in 0..<(try reader.count("signs", bytesPerElement: 5, limit: GossipMessage.signLimit)) {
        signs.append(try ForwardedHeartbeat(from: &reader))
      }
      self = .signs(signs)
    case 2: self = .ping
    case 3: self = .pong
    case 7: self = .deleted
    case 4: self = .place(try HubProgress(from: &reader))
    case 5: self = .sync(try SyncMessage(from: &reader))
    case 6:
      var vouchings: [ForwardedGracePeriod] = []
      for _ in 0..<(try reader.count("vouchings", bytesPerElement: 3, limit: GossipMessage.signLimit)) {
        let agent = try reader.agent("vouchings.agent")
        let milliseconds = try reader.signed("vouchings.time")
        guard milliseconds >= 0 else { throw reader.failure(.malformed("a time cannot be negative"), "vouchings") }
        vouchings.append(ForwardedGracePeriod(agent: agent, milliseconds: milliseconds))
      }
      self = .vouchings(vouchings)
    case let kind: throw reader.failure(.malformed("\(kind) is not a message"), "message")
    }
    try reader.finish("message")
  }
}

extension ForwardedHeartbeat {
  fileprivate init(from reader: inout ByteReader) throws(DecodingFailure) {
    agent = try reader.agent("signs.agent")
    silence = try reader.signed("signs.silence")
    let busy = try reader.signed("signs.busy")
    var heartbeat = Heartbeat()
    if busy > 0 { heartbeat.busyMilliseconds = busy }
    if try reader.bool("signs.progress") { heartbeat.progress = try StateValue(from: &reader) }
    if try reader.bool("signs.status") { heartbeat.status = try StateValue(from: &reader) }
    guard silence >= 0, busy >= 0 else { throw reader.failure(.malformed("a time cannot be negative"), "signs") }
    self.heartbeat = heartbeat
  }
}

extension SwarmMachine {
  /// Handles a message from another hub and returns the reply, if any.
  mutating func take(_ message: GossipMessage) -> GossipMessage? {
    switch message {
    case .signs(let signs):
      let reports = signs.compactMap { health.hear($0, at: instant.monotonic) }
      if !reports.isEmpty { tell(.health(reports)) }
    // A hub that cannot write cannot renew leases, and a process that only inspects the swarm serves no agents.
    case .ping:
      let isServing = stopped == nil && writesFailSince == nil && overdue <= Entry.delayLimit && !contact.owesResumption
      return isServing && options.resumesLeases ? .pong : nil
    case .pong:
      peerSeenAt = instant.monotonic
      waitQueues.wake(at: .peers)
    case .place(let place): otherHubs.hear(place, at: instant.monotonic)
    case .vouchings(let vouchings):
      for vouching in vouchings {
        health.take(vouching, at: instant.monotonic)
      }
    // The swarm handles these, because they need I/O.
    case .sync, .deleted: break
    }
    return nil
  }

  /// Returns the recent heartbeats and grace periods to forward to the other hubs.
  mutating func takeSigns() -> [GossipMessage] {
    let (signs, vouchings) = health.takeSigns(at: instant.monotonic)
    func pages<Element>(_ all: [Element]) -> [[Element]] {
      stride(from: 0, to: all.count, by: GossipMessage.signLimit).map {
        Array(all[$0..<min($0 + GossipMessage.signLimit, all.count)])
      }
    }
    return pages(signs).map { .signs($0) } + pages(vouchings).map { .vouchings($0) }
  }
}

/// Waits until another hub reports that it serves the swarm, at or after the monotonic time `since`.
struct PeerDiscovery: LocalOperation {
  let since: Int64

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<Bool> {
    if let heard = swarm.peerSeenAt, heard >= since { return .done(true) }
    if case .timedOut = event { return .done(false) }
    return .wait(.init(key: .peers))
  }
}
