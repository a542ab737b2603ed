import HTTPTypes
import MoaiCRDT
import MoaiFlow
import NIOCore
import ServiceLifecycle

/// The events of all synchronized copies that one client has in a swarm.
struct CopyStream: Sendable {
  private let id: CopyStreamID
  private let heartbeat: Duration?
  private let swarm: Swarm
  private let request: HubRequest
  private let hub: HubContext

  static func open(for request: HubRequest, _ hub: HubContext) async throws -> HubResponse {
    let id = try ReplicaID(digits: request.query["stream"] ?? "", field: "/stream").rawValue
    let heartbeat = try request.query.integer("heartbeat_ms", in: 100...60_000)
    // A client of another version would misread the steps of texts.
    guard request.query["version"] == "2" else { throw Problem.invalid("/version", "must be 2") }
    guard request.takesEventStream else {
      throw Problem(.notAcceptable, "not_acceptable", "this is a stream; send Accept: text/event-stream")
    }
    let stream = CopyStream(
      id: id, heartbeat: heartbeat.map { .milliseconds($0) }, swarm: try await hub.swarm(of: request),
      request: request, hub: hub)
    return HubResponse(body: .stream { writer in try await stream.write(to: writer) })
  }

  private func write(to writer: ResponseWriter) async throws {
    try await writer.write(ServerSentEvent.preamble)
    var end = hub.streams.isEnding ? StreamEnd.shutdown : .overflow
    if let feed = try? await swarm.connectCopies(on: id, rights: request.caller.personalRights) {
      let result: Result<StreamEnd, any Error>
      do { result = .success(try await serve(feed, writer)) } catch { result = .failure(error) }
      await feed.close(isGone: !hub.streams.isEnding)
      end = try result.get()
    }
    try await writer.write(ServerSentEvent.end(end))
  }

  private func serve(_ feed: CopyFeed, _ writer: ResponseWriter) async throws -> StreamEnd {
    let mailbox = feed.mailbox
    guard let number = hub.streams.add(mailbox, of: request.caller) else {
      return hub.streams.isEnding ? .shutdown : .overflow
    }
    let outbox = Outbox(hub, swarm.name, request.client.channel)
    outbox.watch(mailbox)
    request.client.onDisconnect { mailbox.end(nil) }
    let heartbeats = heartbeat.map { interval in
      Task { while (try? await Task.sleep(for: interval)) != nil { mailbox.poke() } }
    }
    defer {
      heartbeats?.cancel()
      request.client.forgetCallback()
      hub.streams.remove(number)
    }
    try await writer.write(buffer(of: .ready))
    return try await withGracefulShutdownHandler {
      while true {
        switch await feed.take() {
        case .events(var events):
          var batch = EventBatch(outbox)
          while let event = await events.next() {
            let (name, data) = event.json
            try await batch.add(data, to: writer) { ServerSentEvent.buffer(name, id: nil, $0) }
            if events.mayWait { try await batch.flush(to: writer) }
          }
          try await batch.flush(to: writer)
        case .nothing: try await writer.write(ServerSentEvent.comment)
        case .interrupted: return .overflow
        case .ended: return hub.streams.end(of: number, orElse: hub.swarms.end(of: swarm.name))
        }
      }
    } onGracefulShutdown: {
      hub.streams.beginEnding()
      mailbox.end(nil)
    }
  }

  private func buffer(of event: CopyEvent) -> ByteBuffer {
    let (name, data) = event.json
    return ServerSentEvent.buffer(name, id: nil, data)
  }
}
