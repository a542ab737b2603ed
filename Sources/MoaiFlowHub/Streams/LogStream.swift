import HTTPTypes
import MoaiFlow
import NIOCore
import ServiceLifecycle
import Synchronization

/// A swarm's log as events: what is there, then entry by entry as it comes.
struct LogStream: Sendable {
  /// How long it takes at most to notice that the reader may no longer read.
  private static let patience = Duration.seconds(1)

  private let swarm: Swarm
  private let outbox: Outbox
  private let hub: HubContext
  private let caller: Caller

  static func open(for request: HubRequest, _ hub: HubContext) async throws -> HubResponse {
    for name in ["limit", "before"] where request.query[name] != nil {
      throw Problem.invalid("/\(name)", "a stream has no such parameter")
    }
    let since: RevisionReference?
    if let last = request.headers[.lastEventID] {
      since = RevisionReference(last)
      if since == nil { throw Problem.invalid("/Last-Event-ID", "must be an event id from this stream") }
    } else {
      since = try request.query.reference("since")
    }
    let swarm = try await hub.swarm(of: request)
    let reader = try await hub.log(of: swarm, since: since, filter: try await request.logFilter(for: swarm))
    let stream = LogStream(
      swarm: swarm, outbox: Outbox(hub, swarm.name, request.client.channel), hub: hub, caller: request.caller)
    return HubResponse(body: .stream { writer in try await stream.write(reader, to: writer) })
  }

  private func write(_ reader: LogReader, to writer: ResponseWriter) async throws {
    try await writer.write(ServerSentEvent.preamble)
    let flag = StreamFlag()
    guard let number = hub.streams.add(flag, of: caller) else {
      try await writer.write(ServerSentEvent.end(hub.streams.isEnding ? .shutdown : .overflow))
      return
    }
    defer { hub.streams.remove(number) }
    let end = try await withGracefulShutdownHandler {
      try await follow(reader, flag, writer)
    } onGracefulShutdown: { [streams = hub.streams] in
      streams.beginEnding()
    }
    try await writer.write(
      ServerSentEvent.end(hub.streams.end(of: number, orElse: end ?? hub.swarms.end(of: swarm.name))))
  }

  /// - Returns: why the stream ends, if that is its own decision.
  private func follow(
    _ reader: LogReader, _ flag: StreamFlag, _ writer: ResponseWriter
  ) async throws -> StreamEnd? {
    var reader = reader
    var last: Revision = 0
    var quietSince = ContinuousClock.now
    while !flag.hasEnded, !hub.streams.isEnding {
      if let (item, isSelected) = try await reader.next() {
        last = item.revision
        guard isSelected || ContinuousClock.now - quietSince >= hub.configuration.heartbeat else { continue }
        let cursor = Cursor(epoch: swarm.epoch, revision: last)
        var events = EventBatch(outbox)
        if isSelected {
          try await events.add(item.summarized, to: writer) { ServerSentEvent.buffer("entry", id: cursor, $0) }
        } else {
          try await events.add(ServerSentEvent.comment, to: writer)
        }
        try await events.flush(to: writer)
        quietSince = .now
        continue
      }
      // The reader holds a copy of the swarm for as long as the stream lasts.
      if reader.memory?.reservation.isInTheWay == true { return .overflow }
      if last == 0 { last = try await swarm.status().revision }
      do {
        let news = Freshness(atLeast: .revision(last + 1), within: LogStream.patience)
        _ = try await cancelWhenGracefulShutdown { [swarm] in try await swarm.answer(.status, atLeast: news) }
      } catch let error as SwarmError where error.isTooEarly {
        guard ContinuousClock.now - quietSince >= hub.configuration.heartbeat else { continue }
        try await writer.write(ServerSentEvent.comment)
        quietSince = .now
      } catch is SwarmError {
        return nil
      }
    }
    return nil
  }
}

extension SwarmError {
  fileprivate var isTooEarly: Bool { if case .notReached = self { true } else { false } }
}

/// A stream that looks up by itself.
private final class StreamFlag: WakeableMailbox {
  private let ended = Atomic(false)

  init() {}

  var hasEnded: Bool { ended.load(ordering: .acquiring) }
  func poke() {}
  func end(_ error: SwarmError?) { ended.store(true, ordering: .releasing) }
}
