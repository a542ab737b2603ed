import HTTPTypes
import MoaiFlow
import NIOCore
import NIOHTTPTypes
import Synchronization

/// Watches a connection whose client reads more slowly than the hub writes.
///
/// It holds the memory reservations of the unsent bytes, and closes the connection if its reader has stalled. The client
/// of a stream then resumes. It costs nothing while the channel is writable.
final class SendMonitor: ChannelDuplexHandler, RemovableChannelHandler {
  typealias InboundIn = NIOAny
  typealias OutboundIn = HTTPResponsePart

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
  private var isStream = false
  private var backlog: Backlog?
  private var reservations: [MemoryAccount.Reservation] = []

  /// - Parameter stallLimit: how long a stream's reader may stall while there is enough memory.
  init(stallLimit: TimeAmount, memory: HubMemory?) { (self.stallLimit, self.memory) = (stallLimit, memory) }

  /// Keeps a reservation until the channel has sent nearly all that was written so far.
  func holdUntilSent(_ reservation: MemoryAccount.Reservation) {
    if backlog == nil { reservation.release() } else { reservations.append(reservation) }
  }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    if case .head(let head) = unwrapOutboundIn(data) {
      isStream = head.headerFields[.contentType] == "text/event-stream"
    }
    context.write(data, promise: promise)
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    if context.channel.isWritable {
      endBacklog()
    } else if backlog == nil {
      backlog = Backlog(unsentBytes: context.unsentBytes, isStream: isStream)
      if isStream { memory?.laggingStreams.add(1, ordering: .relaxed) }
      scheduleCheck(context)
    }
    context.fireChannelWritabilityChanged()
  }

  func handlerRemoved(context: ChannelHandlerContext) { endBacklog() }

  private func endBacklog() {
    guard let backlog = exchange(&backlog, with: nil) else { return }
    backlog.timer?.cancel()
    if backlog.isStream { memory?.laggingStreams.subtract(1, ordering: .relaxed) }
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
    if shouldClose(current) { context.close(promise: nil) } else { scheduleCheck(context) }
  }

  private func shouldClose(_ backlog: Backlog) -> Bool {
    if backlog.isStream, Self.interval * backlog.stalledChecks >= stallLimit { return true }
    guard let memory, backlog.checks >= Self.pressedChecks else { return false }
    // A stream that is merely slow still keeps its queued values in memory.
    if memory.isFull { return backlog.isStream || backlog.stalledChecks >= Self.pressedChecks }
    return backlog.stalledChecks >= Self.pressedChecks && memory.account.hasWaiters
  }
}
