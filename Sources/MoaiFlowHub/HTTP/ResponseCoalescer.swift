import HTTPTypes
import NIOCore
import NIOHTTPTypes

/// Suppresses the flushes within a short response. Its head, body and end are flushed separately, which would cost a
/// system call and a packet each.
///
/// Streams and long bodies are flushed part by part. After a response with `Connection: close`, it closes the
/// connection.
final class ResponseCoalescer: ChannelOutboundHandler, RemovableChannelHandler {
  typealias OutboundIn = HTTPResponsePart

  /// The largest body that is coalesced, in bytes.
  static let longest = 65_536

  /// How long to linger after the last response, so that a client that is still sending can read it before the reset.
  private static let lingerTime = TimeAmount.seconds(1)
  /// How long a slow client or proxy may take to read a response.
  static let sendTimeout = TimeAmount.minutes(10)

  private var isWaiting = false
  private var isLast = false
  private var hasEnded = false

  init() {}

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    switch unwrapOutboundIn(data) {
    case .head(let head):
      let length = head.headerFields[.contentLength].flatMap { Int($0) }
      hasEnded = false
      isLast = head.headerFields[.connection]?.lowercased() == "close"
      isWaiting = head.status.kind != .informational && length.map { $0 <= ResponseCoalescer.longest } ?? false
    case .body: break
    case .end:
      isWaiting = false
      hasEnded = true
    }
    context.write(data, promise: promise)
  }

  func flush(context: ChannelHandlerContext) {
    guard !isWaiting else { return }
    context.flush()
    guard hasEnded, isLast else { return }
    isLast = false
    ResponseCoalescer.end(context)
  }

  /// Half-closes the connection after its last response, lingers, and then closes it.
  static func end(_ context: ChannelHandlerContext) {
    let (loop, channel) = (context.eventLoop, context.channel)
    let limit = loop.scheduleTask(in: sendTimeout) { channel.close(promise: nil) }
    let sent = loop.makePromise(of: Void.self)
    sent.futureResult.whenComplete { _ in
      limit.cancel()
      loop.scheduleTask(in: lingerTime) { channel.close(promise: nil) }
    }
    context.close(mode: .output, promise: sent)
  }
}
