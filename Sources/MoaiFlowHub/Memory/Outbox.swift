import MoaiFlow
import NIOCore

/// Reserves the memory for one connection's large responses and events, until the client has read them.
struct Outbox: Sendable {
  /// The memory of one response or event.
  struct Parcel: Sendable {
    fileprivate let reservation: MemoryAccount.Reservation
    fileprivate let channel: any Channel

    /// Call it once the bytes are encoded.
    func didEncode(_ buffer: ByteBuffer) { reservation.settle(keeping: buffer.readableBytes) }

    /// Call it after writing the bytes to the channel. The reservation then ends when they are sent.
    func didWrite() {
      channel.eventLoop.execute {
        try? channel.pipeline.syncOperations.handler(type: SendMonitor.self).holdUntilSent(reservation)
      }
    }
  }

  /// A connection may hold this much without a reservation.
  static let freeBytes = 64 << 10
  /// Encoding takes up to this many times the canonical JSON, with its spaces, growing buffers and copies.
  private static let encodingFactor = 4

  private let account: MemoryAccount?
  private let backlog: StreamBacklog
  private let swarm: SwarmName?
  private let channel: any Channel

  init(_ hub: HubContext, _ swarm: SwarmName?, _ channel: any Channel) {
    (account, self.swarm, self.channel) = (hub.swarms.memory?.account, swarm, channel)
    backlog = hub.streams.backlog
  }

  /// Counts a stream's queued events in the hub's ``StreamBacklog``.
  func watch(_ mailbox: any MeasuredMailbox) { backlog.watch(mailbox, of: channel) }

  /// Counts a large event and its value in the hub's ``StreamBacklog`` while it is written. Pass nil afterwards.
  func noteWriting(_ event: ByteBuffer?) {
    backlog.noteEvent(bytes: (event?.readableBytes ?? 0) * Self.encodingFactor, on: channel)
  }

  /// Waits for the memory to encode and send a value. Nil if it needs no reservation.
  func reserve(for value: StateValue) async throws(SwarmError) -> Parcel? {
    guard account != nil else { return nil }
    return try await reserve(value.encodedSize, times: Self.encodingFactor)
  }

  /// The same for bytes that are already encoded.
  func reserve(for buffer: ByteBuffer) async throws(SwarmError) -> Parcel? {
    try await reserve(buffer.readableBytes, times: 1)
  }

  private func reserve(_ bytes: Int, times factor: Int) async throws(SwarmError) -> Parcel? {
    guard let account, bytes > Self.freeBytes else { return nil }
    let reservation = account.reservation(for: .output, of: swarm)
    try await reservation.reserve(MemoryNeed(bytes * factor))
    return Parcel(reservation: reservation, channel: channel)
  }
}
