import Hummingbird
import MoaiFlow
import NIOCore

/// Reserves the memory for one connection's large responses and events, until the client has read them.
struct Outbox: Sendable {
  /// The memory of one response or event.
  struct Parcel: Sendable {
    fileprivate let reservation: MemoryAccount.Reservation
    fileprivate let channel: any Channel

    /// Call it once the bytes are encoded.
    func didEncode() { reservation.settle() }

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
  private let swarm: SwarmName?
  private let channel: any Channel

  init(_ hub: HubContext, _ swarm: SwarmName?, _ channel: any Channel) {
    (account, self.swarm, self.channel) = (hub.swarms.memory?.account, swarm, channel)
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
