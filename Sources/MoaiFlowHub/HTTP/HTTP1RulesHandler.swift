import HTTPTypes
import NIOCore
import NIOHTTP1

/// Enforces the rules of RFC 9112 that need the HTTP version or the raw headers. It must directly follow the decoder,
/// because both are lost further down the pipeline.
///
/// - An HTTP/1.1 request has exactly one `Host` (section 3.2). An absolute target overrides it (section 3.2.2).
/// - An HTTP/1.0 request gets no chunked response (section 6.1), and its `Expect` is ignored (RFC 9110, section
///   10.1.1). The connection closes after one response.
/// - A response to HEAD has no body, even if its length is unknown (section 6.3).
final class HTTP1RulesHandler: ChannelDuplexHandler, RemovableChannelHandler {
  typealias InboundIn = HTTPServerRequestPart
  typealias InboundOut = HTTPServerRequestPart
  typealias OutboundIn = HTTPServerResponsePart
  typealias OutboundOut = HTTPServerResponsePart

  private struct Asked {
    let isOld: Bool
    let isHead: Bool
    let isLast: Bool
  }

  /// The requests that have no response yet, oldest first.
  private var asked: CircularBuffer<Asked> = []
  private var isRefused = false
  private let refuse: (Problem) -> Void

  /// - Parameter refuse: receives the reason before the parser error that closes the connection is fired.
  init(refuse: @escaping (Problem) -> Void) {
    self.refuse = refuse
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard !isRefused else { return }
    guard case .head(var head) = unwrapInboundIn(data) else { return context.fireChannelRead(data) }
    let isOld = head.version.major < 1 || head.version == .http1_0
    if let authority = HTTP1RulesHandler.authority(of: head.uri) {
      head.headers.replaceOrAdd(name: "Host", value: authority)
    } else if let problem = HTTP1RulesHandler.problem(with: head.headers["Host"], isOld: isOld) {
      isRefused = true
      refuse(problem)
      return context.fireErrorCaught(HTTPParserError.invalidHeaderToken)
    }
    if isOld { head.headers.remove(name: "Expect") }
    // The hub ignores `Upgrade` (RFC 9110, section 7.8), but SwiftNIO's decoder stops parsing after such a request.
    let isLast = isOld || !head.isKeepAlive || head.headers.contains(name: "Upgrade")
    if isLast { head.headers.replaceOrAdd(name: "Connection", value: "close") }
    asked.append(Asked(isOld: isOld, isHead: head.method == .HEAD, isLast: isLast))
    context.fireChannelRead(wrapInboundOut(.head(head)))
  }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    guard let request = asked.first else { return context.write(data, promise: promise) }
    switch unwrapOutboundIn(data) {
    case .head(var head):
      if request.isOld { head.version = .http1_0 }
      if request.isLast, head.status.code >= 200 { head.headers.replaceOrAdd(name: "Connection", value: "close") }
      context.write(wrapOutboundOut(.head(head)), promise: promise)
    case .body where request.isHead: writeNothing(context, promise)
    case .body: context.write(data, promise: promise)
    case .end:
      asked.removeFirst()
      if request.isHead { return writeNothing(context, promise) }
      context.write(data, promise: promise)
    }
  }

  /// Writes an empty buffer, so that promises complete in order.
  private func writeNothing(_ context: ChannelHandlerContext, _ promise: EventLoopPromise<Void>?) {
    guard let promise else { return }
    context.write(wrapOutboundOut(.body(.byteBuffer(ByteBuffer()))), promise: promise)
  }

  /// The host of an absolute-form target. Nil for a path or `*`.
  private static func authority(of target: String) -> String? {
    guard target.utf8.first != UInt8(ascii: "/"), let scheme = target.firstRange(of: "://") else { return nil }
    return String(target[scheme.upperBound...].prefix { $0 != "/" && $0 != "?" })
  }

  private static let notInHost = Array(" \t/?#@,\\".utf8)

  private static func problem(with hosts: [String], isOld: Bool) -> Problem? {
    switch hosts.count {
    case 0 where isOld: nil
    case 0: Problem(.badRequest, "malformed", "the request has no Host header")
    case 1 where hosts[0].utf8.contains(where: notInHost.contains):
      Problem(.badRequest, "malformed", "\(hosts[0]) is not a valid Host")
    case 1: nil
    default: Problem(.badRequest, "malformed", "the request must have one Host header, not \(hosts.count)")
    }
  }
}
