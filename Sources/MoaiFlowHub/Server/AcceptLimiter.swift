import NIOCore

/// Accepts no connections while the process has few file descriptors left. They wait in the listen backlog.
///
/// On Linux, libdispatch traps if it cannot open a file in `/proc`, so connections must not take the last descriptor.
final class AcceptLimiter: ChannelOutboundHandler {
  typealias OutboundIn = Never

  /// Closing any file makes room, and only polling notices that.
  private static let retryInterval = TimeAmount.milliseconds(20)

  private var isWaiting = false

  func read(context: ChannelHandlerContext) {
    guard !isWaiting else { return }
    guard !OpenFileLimit.hasRoomForConnection else { return context.read() }
    isWaiting = true
    context.eventLoop.assumeIsolated().scheduleTask(in: Self.retryInterval) { [self] in
      isWaiting = false
      if context.channel.isActive { read(context: context) }
    }
  }
}
