import HTTPTypes
import Hummingbird
import MoaiFlow
import NIOCore

extension HubContext {
  /// Handles a request once there is memory for it, and keeps its swarm open until the response has ended.
  func serve(
    _ request: RequestHead, of caller: Caller, by route: Route, _ segments: PathParameters, _ body: ByteBuffer,
    tooLong: MCPMessage? = nil
  ) async throws -> HubResponse {
    // The route reports the error if the name is invalid, or if the caller may not use the swarm.
    let swarmInPath = segments["swarm"].flatMap { PercentEncoding.decode($0) }.flatMap { try? SwarmName($0) }
    let name = (swarmInPath ?? mcpSwarmName(of: request, caller, route)).flatMap { caller.sees($0) ? $0 : nil }
    let pin = name.map { swarms.pins.pin($0) }
    defer { withExtendedLifetime(pin) {} }
    // An agent's read counts as a heartbeat only in an open swarm.
    if let name, route.method == .get, caller.token?.agent != nil, contact?.isCurrent ?? true {
      _ = try? await swarms.swarm(name)
    }
    let cost = BodyBudget.workingBytes(of: body, under: swarms.memory?.limit)
    if cost > 0 { try await admitWork(of: cost) }
    defer { if cost > 0 { finishWork(of: cost) } }
    if let memory = swarms.memory, route.method != .get, memory.growthRefusal != nil { await swarms.freeMemory() }
    var response = try await answer(
      request, of: caller, by: route, segments, body, parsedSwarm: swarmInPath, tooLong: tooLong)
    switch response.body {
    case .stream(let stream):
      response.body = .stream(
        ResponseBody { writer in
          defer { pin?.release() }
          try await stream.write(writer)
        })
    case .json(let value):
      // Large responses wait in memory for slow readers.
      if let memory = swarms.memory, route.method == .get, memory.used > memory.limit.growthCeiling,
        case let size = value.encodedSize, size > BodyBudget.freeBytes,
        memory.used + 4 * size > memory.limit.workCeiling
      {
        throw memory.refusal
      }
    case .text, .file, .none: break
    }
    return response
  }

  @inline(never)  // Keeps the caller's async frame small.
  private func admitWork(of cost: Int) async throws(SwarmError) {
    try await bodies.lane(for: cost).enter(cost)
    do { try await swarms.reserveMemory(cost) } catch {
      bodies.lane(for: cost).leave(cost)
      throw error
    }
  }

  private func finishWork(of cost: Int) {
    swarms.memory?.release(cost)
    bodies.lane(for: cost).leave(cost)
  }

  /// Nil for a route other than MCP's.
  private func mcpSwarmName(of request: RequestHead, _ caller: Caller, _ route: Route) -> SwarmName? {
    guard route.path == "/mcp" else { return nil }
    let named = try? QueryItems(request.query, allowing: route.query).name("swarm", SwarmName.init)
    return named ?? caller.token?.swarm ?? .default
  }
}
