import HTTPTypes
import NIOCore
import NIOHTTPTypes

/// Sends a short answer in one piece. Its head, body and end come one by one, each with a wish to be sent at once, which
/// would be a system call and a packet for each.
///
/// Streams, and files that are long, go out part by part as they come. An answer that says that it is the connection's last
/// one is.
final class ResponseCoalescer: ChannelOutboundHandler, RemovableChannelHandler {
  typealias OutboundIn = HTTPResponsePart

  /// Bytes of a body that may wait for its end.
  static let longest = 65_536

  /// How long a client may still send after the last answer, so that it reads it before the connection breaks.
  private static let farewell = TimeAmount.seconds(1)
  /// How long a slow client, or the proxy before it, may take to read an answer.
  static let patience = TimeAmount.minutes(10)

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

  /// Ends a connection behind its last answer.
  static func end(_ context: ChannelHandlerContext) {
    let (loop, channel) = (context.eventLoop, context.channel)
    let limit = loop.scheduleTask(in: patience) { channel.close(promise: nil) }
    let sent = loop.makePromise(of: Void.self)
    sent.futureResult.whenComplete { _ in
      limit.cancel()
      loop.scheduleTask(in: farewell) { channel.close(promise: nil) }
    }
    context.close(mode: .output, promise: sent)
  }
}
