import MoaiFlow
import NIOCore

/// Writes a stream's events: small ones together, and each large one once there is memory for it.
///
/// A stalled reader therefore holds little more than one event. If no memory becomes free, writing throws. That cuts the
/// stream, and its client resumes.
struct EventBatch {
  private let outbox: Outbox
  private var unsent = ByteBuffer()

  init(_ outbox: Outbox) { self.outbox = outbox }

  /// - Parameter encode: makes the event from `data`.
  mutating func add(
    _ data: StateValue, to writer: ResponseWriter, encode: (StateValue) -> ByteBuffer
  ) async throws {
    let parcel = try await outbox.reserve(for: data)
    try await add(encode(data), parcel, to: writer)
  }

  mutating func add(_ event: ByteBuffer, to writer: ResponseWriter) async throws {
    try await add(event, try await outbox.reserve(for: event), to: writer)
  }

  /// Adds events and flushes them.
  mutating func write(_ events: [ByteBuffer], to writer: ResponseWriter) async throws {
    for event in events { try await add(event, to: writer) }
    try await flush(to: writer)
  }

  mutating func flush(to writer: ResponseWriter) async throws {
    if unsent.readableBytes > 0 { try await writer.write(exchange(&unsent, with: ByteBuffer())) }
  }

  private mutating func add(_ event: ByteBuffer, _ parcel: Outbox.Parcel?, to writer: ResponseWriter)
    async throws
  {
    parcel?.didEncode(event)
    let isLarge = event.readableBytes > Outbox.freeBytes
    if isLarge { outbox.noteWriting(event) }
    defer { if isLarge { outbox.noteWriting(nil) } }
    if unsent.readableBytes + event.readableBytes > Outbox.freeBytes { try await flush(to: writer) }
    if unsent.readableBytes == 0 { unsent = event } else { unsent.writeImmutableBuffer(event) }
    if parcel != nil || unsent.readableBytes >= Outbox.freeBytes { try await flush(to: writer) }
    parcel?.didWrite()
  }
}
