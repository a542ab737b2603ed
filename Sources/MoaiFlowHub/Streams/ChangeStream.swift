import HTTPTypes
import MoaiCRDT
import MoaiFlow
import NIOCore
import ServiceLifecycle

/// The changes of a swarm as events without an end (rule §5.4): first what was missed, then entry by entry.
///
/// A reader that is too slow is never waited for: its mailbox overflows, it is told so, and resumes from its last id.
struct ChangeStream: Sendable {
  private let swarm: Swarm
  private let start: ChangesStart
  private let filter: KeyFilter
  private let hub: HubContext
  private let caller: Caller
  private let outbox: Outbox

  /// Opens a stream; `Last-Event-ID` wins over `since`.
  ///
  /// - Throws: before the first byte, if the place or the swarm is none.
  static func open(for request: HubRequest, _ hub: HubContext) async throws -> HubResponse {
    for name in ["limit", "max_bytes", "as", "origins"] where request.query[name] != nil {
      throw Problem.invalid("/\(name)", "a stream has no such parameter")
    }
    let filter = request.readableKeys
    let start =
      if let last = request.headers[.lastEventID] {
        try ChangesStart(last, from: "/Last-Event-ID")
      } else {
        try ChangesStart(request.query["since"])
      }
    let swarm = try await hub.swarm(of: request)
    // Waits for what the reader wants it to have seen.
    if try request.freshness() != nil { _ = try await hub.answer(.status, of: swarm, to: request) }
    // Nobody would read what waits for a HEAD.
    if request.method == .head { return HubResponse(body: .stream { _ in }) }
    let first = try await swarm.attach(at: start, matching: filter)
    let stream = ChangeStream(
      swarm: swarm, start: start, filter: filter, hub: hub, caller: request.caller,
      outbox: Outbox(hub, swarm.name, request.client.channel))
    return HubResponse(
      body: .stream { writer in try await stream.write(first, to: writer) })
  }

  private func write(_ first: FeedAttachment, to writer: ResponseWriter) async throws {
    try await writer.write(ServerSentEvent.preamble)
    var attached = first
    var place = attached.cursor
    while true {
      try await write(attached.batches, to: writer)
      if let cursor = attached.batches.last?.cursor { place = cursor }
      guard let next = attached.next else { break }
      attached = try await swarm.attach(at: .page(next), matching: filter)
    }
    guard let mailbox = attached.mailbox else { return }
    defer { mailbox.end(nil) }
    outbox.watch(mailbox)
    guard let number = hub.streams.add(mailbox, of: caller) else {
      try await end(hub.streams.isEnding ? .shutdown : .overflow, writer)
      return
    }
    defer { hub.streams.remove(number) }
    // A reader without a place, whose connection breaks before the first change, would come back at what is the head by then.
    if start == .head { try await writer.write(ServerSentEvent.progress(place)) }
    let end = try await withGracefulShutdownHandler {
      try await follow(mailbox, number, from: place, writer)
    } onGracefulShutdown: { [streams = hub.streams] in
      streams.beginEnding()
      mailbox.end(nil)
    }
    try await self.end(end, writer)
  }

  private func end(_ reason: StreamEnd, _ writer: ResponseWriter) async throws {
    try await writer.write(ServerSentEvent.end(reason))
  }

  /// Writes what comes until it ends; all that waits goes out at once.
  private func follow(
    _ mailbox: FeedMailbox, _ number: Int, from place: Cursor, _ writer: ResponseWriter
  ) async throws -> StreamEnd {
    var place = place
    while true {
      switch await mailbox.take() {
      case .elements(let batches):
        try await write(batches, to: writer)
        place = batches.last { $0.cursor != nil }?.cursor ?? place
      case .poked: place = try await say(place, mailbox, writer)
      case .overflowed: return .overflow
      case .ended(nil): return hub.streams.end(of: number, orElse: hub.swarms.end(of: swarm.name))
      case .ended: return .shutdown
      }
    }
  }

  /// Tells that the stream lives; one that is filtered also how far the swarm has come without it.
  private func say(
    _ place: Cursor, _ mailbox: FeedMailbox, _ writer: ResponseWriter
  ) async throws -> Cursor {
    guard filter != .all, let now = await swarm.place(of: mailbox), now.revision > place.revision else {
      try await writer.write(ServerSentEvent.comment)
      return place
    }
    try await writer.write(ServerSentEvent.progress(now))
    return now
  }

  private func write(_ batches: [ChangeBatch], to writer: ResponseWriter) async throws {
    var events = EventBatch(outbox)
    for batch in batches {
      let entry = batch.agent == nil ? nil : batch.cursor
      if let known = entry.flatMap({ hub.events[$0, filter] }) {
        try await events.add(known, to: writer)
        continue
      }
      try await events.add(batch.json, to: writer) { data in
        let event = ServerSentEvent.buffer(batch.isSnapshot ? "snapshot" : "change", id: batch.cursor, data)
        if let entry { hub.events.store(event, at: entry, filter) }
        return event
      }
    }
    try await events.flush(to: writer)
  }
}
