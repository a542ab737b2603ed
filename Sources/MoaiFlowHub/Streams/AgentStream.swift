import HTTPTypes
import MoaiCRDT
import MoaiFlow
import NIOCore
import ServiceLifecycle

/// An agent's session: what the swarm asks it and tells it, as events. The newest session of an agent is the one.
struct AgentStream: Sendable {
  /// Events that wait for one agent at most; a slower one is told `overflow`.
  private static let capacity = 1_024

  private let swarm: Swarm
  private let agent: AgentID
  /// Where the session before it was.
  private let since: Cursor?
  private let mailbox = Mailbox<ByteBuffer>(capacity: AgentStream.capacity) { $0.readableBytes }
  private let hub: HubContext
  private let caller: Caller
  private let outbox: Outbox

  static func open(for request: HubRequest, _ hub: HubContext) async throws -> HubResponse {
    let agent = try request.name("agent") { text throws(NameError) in try AgentID(text) }
    _ = try request.caller.author(named: agent)
    guard request.takesEventStream else {
      throw Problem(.notAcceptable, "not_acceptable", "a session is a stream; send Accept: text/event-stream")
    }
    let since: Cursor?
    if let last = request.headers[.lastEventID] {
      guard let cursor = Cursor(last) else {
        throw Problem.invalid("/Last-Event-ID", "must be an event id from this stream")
      }
      since = cursor
    } else {
      since = nil
    }
    let swarm = try await hub.swarm(of: request)
    if let since { try await swarm.requirePast(since) }
    let stream = AgentStream(
      swarm: swarm, agent: agent, since: since, hub: hub, caller: request.caller,
      outbox: Outbox(hub, swarm.name, request.client.channel))
    return HubResponse(body: .stream { writer in try await stream.write(to: writer) })
  }

  private func write(to writer: ResponseWriter) async throws {
    guard let number = hub.streams.add(mailbox, of: caller) else {
      try await writer.write(contentsOf: [
        ServerSentEvent.preamble, ServerSentEvent.end(hub.streams.isEnding ? .shutdown : .overflow),
      ])
      return
    }
    outbox.watch(mailbox)
    let session = await swarm.coordinator.register(
      agent, receiver: { message, answer in receive(message, answer) }, end: { [mailbox] in mailbox.end(nil) })
    let end: Result<StreamEnd, any Error>
    do {
      try await writer.write(ServerSentEvent.preamble)
      try await watchAgents(writer)
      end = .success(
        try await withGracefulShutdownHandler {
          try await follow(number, writer)
        } onGracefulShutdown: { [streams = hub.streams, mailbox] in
          streams.beginEnding()
          mailbox.end(nil)
        })
    } catch {
      end = .failure(error)
    }
    hub.streams.remove(number)
    mailbox.end(nil)
    await swarm.coordinator.unregister(agent, session: session)
    try await writer.write(ServerSentEvent.end(try end.get()))
  }

  /// Tells what was done to agents since the last session, and has the rest told as it comes.
  private func watchAgents(_ writer: ResponseWriter) async throws {
    await swarm.hearStream(of: agent)
    let watcher = AgentWatcher { [mailbox, agent, events = hub.news] news in
      if case .leaseLost(let holder, _, _, _) = news, holder != agent { return true }
      return mailbox.put(events.event(of: news))
    }
    let listener = MailListener { [mailbox] messages, cursor in mailbox.put(AgentStream.event(of: messages, cursor)) }
    let consensus = ConsensusListener { [mailbox, events = hub.proposalNews] news in
      mailbox.put(events.event(of: news, in: swarm.name))
    }
    for missed in await swarm.attend(as: agent, since: since, watcher, listener, consensus) {
      switch missed.content {
      case .nothing: if let place = missed.cursor { try await writer.write(ServerSentEvent.progress(place)) }
      case .agents(let news): try await writer.write(AgentNewsEvents.event(of: news, id: missed.cursor))
      case .mail(let messages): try await writer.write(AgentStream.event(of: messages, missed.cursor))
      case .proposal(let status, let isDecided):
        try await writer.write(ProposalEvents.event(of: status, isDecided: isDecided, missed.cursor))
      }
    }
  }

  /// The messages that one entry brought. Only the last of them has the id, so that nobody resumes between them.
  private static func event(of messages: [Message], _ cursor: Cursor?) -> ByteBuffer {
    var buffer = ByteBuffer()
    for (index, message) in messages.enumerated() {
      var event = ServerSentEvent.buffer("message", id: index == messages.count - 1 ? cursor : nil, message.json)
      buffer.writeBuffer(&event)
    }
    return buffer
  }

  private func follow(_ number: Int, _ writer: ResponseWriter) async throws -> StreamEnd {
    while true {
      switch await mailbox.take() {
      case .elements(let events):
        var batch = EventBatch(outbox)
        try await batch.write(events, to: writer)
      case .poked: try await writer.write(ServerSentEvent.comment)
      case .overflowed: return .overflow
      case .ended:
        // Of a swarm that goes on, the agent's newer session took the place of this one.
        let other = await swarm.coordinator.isClosed ? hub.swarms.end(of: swarm.name) : .replaced
        return hub.streams.end(of: number, orElse: other)
      }
    }
  }

  /// Takes what the swarm says; false: the agent is too slow.
  private func receive(_ message: AgentMessage, _ answer: SwarmCoordinator.Answering?) -> Bool {
    switch message {
    case .stateRequest(let request):
      guard let answer, let event = hub.event(opening: request, to: agent, in: swarm.name, answer) else { return false }
      return mailbox.put(event)
    case .stateUpdate(let key, let reading):
      let content = reading?.json ?? ["state_key": .string(key.name), "deleted": true]
      return mailbox.put(ServerSentEvent.buffer("state_update", id: reading?.cursor, content))
    default: return true
    }
  }
}
