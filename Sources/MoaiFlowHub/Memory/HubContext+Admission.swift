import HTTPTypes
import MoaiFlow
import NIOCore
import Synchronization

extension HubContext {
  /// Handles a request once there is memory for it, and keeps its swarm open until the response has ended.
  func serve(
    _ request: RequestHead, of caller: Caller, by route: Route, _ segments: PathParameters, _ body: ByteBuffer,
    tooLong: MCPMessage? = nil
  ) async throws -> HubResponse {
    // The route reports the error if the name is invalid, or if the caller may not use the swarm.
    let swarmInPath = segments["swarm"].flatMap { PercentEncoding.decode($0) }.flatMap { try? SwarmName($0) }
    let name = (swarmInPath ?? mcpSwarmName(of: request, caller, route)).flatMap { caller.sees($0) ? $0 : nil }
    let lane = bodies.lane(for: body.readableBytes)
    try await lane?.enter(body.readableBytes)
    var response: HubResponse
    do {
      defer { lane?.leave(body.readableBytes) }
      // A request that waits must not pin its swarm yet, because closing it may be the only way to make room.
      let work = swarms.memory == nil ? nil : try await admitWork(on: body, by: route, in: name)
      defer { work?.release() }
      let pin = name.map { swarms.pins.pin($0) }
      defer { withExtendedLifetime(pin) {} }
      // An agent's read counts as a heartbeat only in an open swarm.
      if let name, route.method == .get, caller.token?.agent != nil, contact?.isCurrent ?? true {
        _ = try? await swarms.swarm(name)
      }
      response = try await answer(
        request, of: caller, by: route, segments, body, parsedSwarm: swarmInPath, tooLong: tooLong)
      if case .stream(let stream) = response.body {
        response.body = .stream { writer in
          defer { pin?.release() }
          try await stream(writer)
        }
      }
    }
    if swarms.memory != nil, case .json(let value) = response.body {
      response.memory = try await reserveOutput(for: value, of: route, Outbox(self, name, request.client.channel))
    }
    return response
  }

  @inline(never)  // Keeps the caller's async frame small.
  private func admitWork(on body: ByteBuffer, by route: Route, in swarm: SwarmName?) async throws(SwarmError)
    -> MemoryAccount.Reservation?
  {
    guard let memory = swarms.memory else { return nil }
    if route.method != .get, memory.isFull { await makeRoomForGrowth(of: swarm, memory) }
    guard case let bytes = BodyBudget.workingBytes(of: body), bytes > 0 else { return nil }
    if let swarm, let open = swarms.open(swarm) {
      try await memory.requireRoom(for: bytes, beside: open)
      // Other swarms close first, because this one would have to open again.
      if bytes > memory.gauge.room { swarms.pins.keep(swarm, forMilliseconds: 2_000) }
    }
    let reservation = memory.account.reservation(for: .body, of: swarm)
    try await reservation.reserve(MemoryNeed(bytes))
    return reservation
  }

  /// Frees caches and idle swarms. If that is not enough, it waits until the ``SendMonitor`` has ended lagging streams.
  private func makeRoomForGrowth(of swarm: SwarmName?, _ memory: HubMemory) async {
    let pin = swarm.map { swarms.pins.pin($0) }
    memory.waitingWrites.add(1, ordering: .relaxed)
    defer {
      memory.waitingWrites.subtract(1, ordering: .relaxed)
      pin?.release()
    }
    await swarms.sweep()
    for _ in 0..<SendMonitor.pressedChecks + 2 {
      guard memory.isFull, memory.laggingStreams.load(ordering: .relaxed) > 0 else { return }
      try? await Task.sleep(for: .nanoseconds(SendMonitor.interval.nanoseconds))
      await swarms.sweep()
    }
  }

  @inline(never)  // Keeps the caller's async frame small.
  private func reserveOutput(for value: StateValue, of route: Route, _ outbox: Outbox) async throws(SwarmError)
    -> Outbox.Parcel?
  {
    do { return try await outbox.reserve(for: value) } catch {
      guard route.method != .get, route.permission != .read else { throw error }
      throw .outcomeUnknown("the hub has handled the request, but cannot send its large response: \(error)")
    }
  }

  /// Nil for a route other than MCP's.
  private func mcpSwarmName(of request: RequestHead, _ caller: Caller, _ route: Route) -> SwarmName? {
    guard route.path == "/mcp" else { return nil }
    let named = try? QueryItems(request.query, allowing: route.query).name("swarm", SwarmName.init)
    return named ?? caller.token?.swarm ?? .default
  }
}
