import MoaiCRDT

/// A sign of life that another hub heard.
struct ForwardedHeartbeat: Sendable, Hashable {
  let agent: AgentID
  /// Milliseconds since.
  let silence: Int64
  let heartbeat: Heartbeat
}

/// Somebody vouches for an agent at another hub.
struct ForwardedGracePeriod: Sendable, Hashable {
  let agent: AgentID
  /// How long that still lasts.
  let milliseconds: Int64
}

/// What the hubs of one swarm tell each other beside its journal. It may be lost, and what cannot be read is ignored.
enum GossipMessage: Sendable, Hashable {
  /// Signs in one message at most.
  static let signLimit = 500

  case signs([ForwardedHeartbeat])
  /// Asks whether another hub serves the swarm.
  case isAnybodyThere
  /// Says that this one does: leases can be renewed here.
  case here
  /// Says how far it has come.
  case place(HubProgress)
  /// Has a full sync ask the agents of all hubs.
  case sync(SyncMessage)
  /// Says who may be silent, and is not to be declared failed for that.
  case vouchings([ForwardedGracePeriod])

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
    case .isAnybodyThere: writer.byte(2)
    case .here: writer.byte(3)
    case .place(let place):
      writer.byte(4)
      place.encode(into: &writer)
    case .sync(let message):
      writer.byte(5)
      message.encode(into: &writer)
    // A message of its own: hubs that do not know it still read the signs.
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
    case 2: self = .isAnybodyThere
    case 3: self = .here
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
  /// Takes what another hub says.
  ///
  /// - Returns: what to answer; nil: nothing.
  mutating func take(_ message: GossipMessage) -> GossipMessage? {
    switch message {
    case .signs(let signs):
      let reports = signs.compactMap { health.hear($0, at: instant.monotonic) }
      if !reports.isEmpty { tell(.health(reports)) }
    // Where nothing can be written no lease can be renewed.
    // Nor does a program serve anybody that only looks.
    case .isAnybodyThere: return stopped == nil && writesFailSince == nil && options.resumesLeases ? .here : nil
    case .here:
      peerSeenAt = instant.monotonic
      waitQueues.wake(at: .peers)
    case .place(let place): otherHubs.hear(place, at: instant.monotonic)
    case .vouchings(let vouchings):
      for vouching in vouchings {
        health.take(vouching, at: instant.monotonic)
      }
    // ``AgentsElsewhere`` takes it: agents answer in their own time.
    case .sync: break
    }
    return nil
  }

  /// Who was heard here lately, and who may be silent, for the other hubs.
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

/// Waits until another hub says that it serves the swarm, since an instant of the clock that never goes back.
struct PeerDiscovery: LocalOperation {
  let since: Int64

  mutating func step(_ news: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<Bool> {
    if let heard = swarm.peerSeenAt, heard >= since { return .done(true) }
    if case .timedOut = news { return .done(false) }
    return .wait(.init(key: .peers))
  }
}
