import HTTPTypes
import MoaiCRDT
import MoaiFlow
import NIOCore

extension MCPFailure {
  fileprivate init(_ problem: Problem) {
    self.init(code: problem.code, detail: problem.detail)
  }
}

extension HubRequest {
  /// Does what a tool asks for, as if it had come as a request of its own from the same caller.
  func answer(
    to call: MCPCall, in swarm: SwarmName, under key: String?, _ hub: HubContext
  ) async -> Result<StateObject, MCPFailure> {
    let path = call.isBelowSwarm ? ["v1", "swarms", swarm.description] + call.path : call.path
    do {
      for route in Route.all where route.method.rawValue == call.method {
        guard let segments = route.segments(of: path) else { continue }
        let request = HubRequest(
          method: route.method, path: "/" + path.joined(separator: "/"), segments: segments,
          query: QueryItems(call.query), headers: key.map { [.idempotencyKey: $0] } ?? [:], caller: caller,
          body: call.body.map { ByteBuffer(bytes: JSONWriter.bytes($0)) } ?? ByteBuffer(), fields: route.names,
          channel: channel)
        try caller.require(route.permission)
        guard case .json(.object(let fields)) = try await route.handler(request, hub).body else { break }
        // Its client's end cuts a wait short. A tool that took that for an answer would go on for nobody.
        if call.wait > 0, (try? await channel.disconnect())?.isDisconnected ?? true { throw Problem(SwarmError.closed) }
        return .success(fields)
      }
      return .failure(MCPFailure(Problem(.notFound, "not_found", "there is no \(path.joined(separator: "/"))")))
    } catch {
      return .failure(MCPFailure(Problem(any: error)))
    }
  }
}

extension Route {
  /// The segments that the template takes of a path, if it fits.
  fileprivate func segments(of path: [String]) -> PathSegments? {
    let template = self.path.split(separator: "/")
    guard template.count == path.count else { return nil }
    var taken: [Substring.UTF8View] = []
    for (part, text) in zip(template, path) {
      if part.hasPrefix("{") {
        taken.append(text.replacing("%", with: "%25")[...].utf8)
      } else if part != text {
        return nil
      }
    }
    return PathSegments(segments, taken)
  }
}
