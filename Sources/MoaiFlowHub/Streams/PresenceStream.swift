import HTTPTypes
import MoaiFlow
import NIOCore
import ServiceLifecycle

/// A connection that an agent's client keeps open for as long as it lives. The system closes it when the client dies, in whatever way,
/// and so the hub knows at once what silence would tell it minutes later.
struct PresenceStream: Sendable {
  private let swarm: Swarm
  private let agent: AgentID
  private let hub: HubContext
  private let caller: Caller
  private let client: ClientConnection

  static func open(for request: HubRequest, _ hub: HubContext) async throws -> HubResponse {
    let agent = try request.agent()
    _ = try request.caller.author(named: agent)
    guard request.takesEventStream else {
      throw Problem(.notAcceptable, "not_acceptable", "this is a stream; send Accept: text/event-stream")
    }
    let swarm = try await hub.swarm(of: request)
    guard try await swarm.agents.status(of: agent.description) != nil else { throw Problem(.agent(.unknown(agent))) }
    let stream = PresenceStream(
      swarm: swarm, agent: agent, hub: hub, caller: request.caller, client: request.client)
    return HubResponse(body: .stream { writer in try await stream.write(to: writer) })
  }

  private func write(to writer: ResponseWriter) async throws {
    let watch = await swarm.watchEnd()
    guard let mailbox = watch, let number = hub.streams.add(mailbox, of: caller) else {
      watch?.end(nil)
      try await writer.write(contentsOf: [
        ServerSentEvent.preamble, ServerSentEvent.end(hub.streams.isEnding ? .shutdown : .overflow),
      ])
      return
    }
    client.onDisconnect { mailbox.end(nil) }
    await swarm.connect(agent)
    let end: Result<StreamEnd, any Error>
    do {
      try await writer.write(ServerSentEvent.preamble)
      end = .success(try await follow(mailbox, number, writer))
    } catch {
      end = .failure(error)
    }
    client.forgetCallback()
    mailbox.end(nil)
    hub.streams.remove(number)
    await swarm.disconnect(agent)
    try await writer.write(ServerSentEvent.end(try end.get()))
  }

  private func follow(
    _ mailbox: Mailbox<Never>, _ number: Int, _ writer: ResponseWriter
  ) async throws -> StreamEnd {
    try await withGracefulShutdownHandler {
      while true {
        switch await mailbox.take() {
        case .elements, .overflowed: continue
        case .poked: try await writer.write(ServerSentEvent.comment)
        case .ended: return hub.streams.end(of: number, orElse: hub.swarms.end(of: swarm.name))
        }
      }
    } onGracefulShutdown: { [streams = hub.streams] in
      streams.beginEnding()
      mailbox.end(nil)
    }
  }
}
