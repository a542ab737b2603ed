import MoaiFlow
import NIOCore
import Synchronization

/// Watches a connection whose client reads more slowly than the hub writes.
///
/// It holds the memory reservations of the unsent bytes, and closes the connection if its reader has stalled. The client
/// of a stream then resumes. It costs nothing while the channel is writable.
final class SendMonitor: ChannelInboundHandler {
  typealias InboundIn = NIOAny

  static let interval = TimeAmount.seconds(1)
  /// The checks after which a reader counts as stalled while other work needs its memory.
  static let pressedChecks = 3

  /// The time since the channel became unwritable, in checks.
  private struct Backlog {
    var checks = 0
    var stalledChecks = 0
    var unsentBytes: Int
    let isStream: Bool
    var timer: Scheduled<Void>?
  }

  private let stallLimit: TimeAmount
  private let memory: HubMemory?
  private let streams: StreamBacklog
  /// Whether the current response is an event stream.
  var isStream = false
  private var backlog: Backlog?
  private var reservations: [MemoryAccount.Reservation] = []

  /// - Parameter stallLimit: how long a stream's reader may stall while there is enough memory.
  init(stallLimit: TimeAmount, memory: HubMemory?, streams: StreamBacklog) {
    (self.stallLimit, self.memory, self.streams) = (stallLimit, memory, streams)
  }

  /// Keeps a reservation until the channel has sent nearly all that was written so far.
  func holdUntilSent(_ reservation: MemoryAccount.Reservation) {
    if backlog == nil { reservation.release() } else { reservations.append(reservation) }
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    if context.channel.isWritable {
      endBacklog(context)
    } else if backlog == nil {
      backlog = Backlog(unsentBytes: context.unsentBytes, isStream: isStream)
      if isStream { memory?.laggingStreams.add(1, ordering: .relaxed) }
      scheduleCheck(context)
      if isStream { streams.noteLag(of: context.channel, unsentBytes: context.unsentBytes, stalledChecks: nil) }
    }
    context.fireChannelWritabilityChanged()
  }

  func handlerRemoved(context: ChannelHandlerContext) { endBacklog(context) }

  private func endBacklog(_ context: ChannelHandlerContext) {
    guard let backlog = exchange(&backlog, with: nil) else { return }
    backlog.timer?.cancel()
    if backlog.isStream { memory?.laggingStreams.subtract(1, ordering: .relaxed) }
    if backlog.isStream { streams.endLag(of: context.channel) }
    for reservation in exchange(&reservations, with: []) { reservation.release() }
  }

  private func scheduleCheck(_ context: ChannelHandlerContext) {
    backlog?.timer = context.eventLoop.assumeIsolatedUnsafeUnchecked().scheduleTask(in: Self.interval) {
      self.check(context)
    }
  }

  private func check(_ context: ChannelHandlerContext) {
    guard var current = backlog else { return }
    let unsent = context.unsentBytes
    current.checks += 1
    current.stalledChecks = unsent < current.unsentBytes ? 0 : current.stalledChecks + 1
    current.unsentBytes = unsent
    backlog = current
    if shouldClose(current) { return context.close(promise: nil) }
    scheduleCheck(context)
    if current.isStream {
      streams.noteLag(of: context.channel, unsentBytes: unsent, stalledChecks: current.stalledChecks)
    }
  }

  private func shouldClose(_ backlog: Backlog) -> Bool {
    if backlog.isStream, Self.interval * backlog.stalledChecks >= stallLimit { return true }
    guard let memory, backlog.checks >= Self.pressedChecks else { return false }
    // A stream that is merely slow still keeps its queued values in memory.
    if memory.isFull { return backlog.isStream || backlog.stalledChecks >= Self.pressedChecks }
    return backlog.stalledChecks >= Self.pressedChecks && memory.account.hasWaiters
  }
}
