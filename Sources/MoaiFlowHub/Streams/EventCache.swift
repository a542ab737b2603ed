import MoaiFlow
import NIOCore

/// The newest events of a swarm as bytes, so that one is encoded once for all who watch the same keys.
///
/// A caller must have the event's changes already, so the cache cannot reveal trimmed history.
final class EventCache: Sendable {
  private struct Name: Hashable {
    let epoch: Epoch
    let revision: Revision
    let prefix: String
  }

  /// A larger cache lets watchers that lag further behind share.
  private let events = BudgetedCache<Name, ByteBuffer>(generationBytes: 4 << 20, lifetime: .seconds(15))

  /// The event of an entry for those who watch a prefix.
  func event(of batch: ChangeBatch, at cursor: Cursor, _ filter: KeyFilter) -> ByteBuffer {
    let name = Name(epoch: cursor.epoch, revision: cursor.revision, prefix: filter.prefix)
    if let known = events[name] { return known }
    let event = ServerSentEvent.buffer("change", id: cursor, batch.json)
    events.store(event, for: name, bytes: event.capacity)
    return event
  }
}
