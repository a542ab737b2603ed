import HTTPTypes
import MoaiCRDT
import MoaiFlow
import NIOCore
import ServiceLifecycle

/// An answer that comes in several messages, as events: what a server has to say meanwhile, and then the answer itself.
struct MessageStream: Sendable {
  /// - Parameter id: where the client resumes that has taken the message; nil: there is no such place.
  typealias Tell = @Sendable (_ message: StateValue?, _ id: Cursor?) -> Void

  /// Messages that wait for one client at most; the stream of a slower one ends.
  private static let capacity = 1_024

  private let mailbox = Mailbox<ByteBuffer>(capacity: MessageStream.capacity) { $0.readableBytes }
  private let hub: HubContext
  private let request: HubRequest
  private let speak: @Sendable (@escaping Tell) async -> Void

  /// - Parameter speak: says everything, then returns. Its task is cancelled when the client leaves, may no longer read, or
  ///   the hub ends; what it says then is still sent.
  /// - Throws: 503 if there are too many streams: then it says nothing.
  static func response(
    to request: HubRequest, _ hub: HubContext, _ speak: @escaping @Sendable (@escaping Tell) async -> Void
  ) throws(Problem) -> HubResponse {
    guard hub.streams.hasRoom else { throw Problem(SwarmError.busy) }
    let stream = MessageStream(hub: hub, request: request, speak: speak)
    // Proxies keep answers back until they have enough of them.
    return HubResponse(
      headers: [.accelBuffering: "no"], body: .stream { writer in try await stream.write(to: writer) })
  }

  private init(hub: HubContext, request: HubRequest, speak: @escaping @Sendable (@escaping Tell) async -> Void) {
    self.hub = hub
    self.request = request
    self.speak = speak
  }

  /// What the hub wakes and ends.
  private struct Speaker: WakeableMailbox {
    let mailbox: Mailbox<ByteBuffer>
    let task: Task<Void, Never>

    func poke() { mailbox.poke() }
    func end(_ error: SwarmError?) { task.cancel() }
  }

  private func write(to writer: ResponseWriter) async throws {
    // It says nothing before the hub knows of it, and can end it.
    let permission = Mailbox<Never>(capacity: 1)
    let task = Task { [mailbox, speak] in
      defer { mailbox.end(nil) }
      guard case .poked = await permission.take() else { return }
      await speak { message, id in
        let event =
          message.map { ServerSentEvent.buffer("message", id: id, line: MCPRawID.line($0)) }
          ?? id.map(ServerSentEvent.place)
        if let event { _ = mailbox.put(event) }
      }
    }
    defer { task.cancel() }
    guard let number = hub.streams.add(Speaker(mailbox: mailbox, task: task), of: request.caller) else {
      return
    }
    permission.poke()
    defer { hub.streams.remove(number) }
    request.client.onDisconnect { task.cancel() }
    defer { request.client.forgetCallback() }
    try await writer.write(ServerSentEvent.preamble)
    try await withGracefulShutdownHandler {
      try await follow(writer)
    } onGracefulShutdown: { [streams = hub.streams] in
      streams.beginEnding()
      task.cancel()
    }
  }

  private func follow(_ writer: ResponseWriter) async throws {
    let outbox = Outbox(hub, request.caller.token?.swarm, request.client.channel)
    outbox.watch(mailbox)
    while true {
      switch await mailbox.take() {
      case .elements(let events):
        var batch = EventBatch(outbox)
        try await batch.write(events, to: writer)
      case .poked: try await writer.write(ServerSentEvent.comment)
      case .overflowed, .ended: return
      }
    }
  }
}
