import Foundation
import HTTPTypes
import NIOCore
import NIOHTTP1
import NIOHTTPTypes
import Synchronization

/// Adds a problem document to SwiftNIO's empty response to a malformed request, so that all errors have one format.
///
/// It also installs the ``HTTP1RulesHandler`` and reports that handler's errors.
final class ParserErrorHandler: ChannelDuplexHandler, RemovableChannelHandler {
  typealias InboundIn = HTTPRequestPart
  typealias InboundOut = HTTPRequestPart
  typealias OutboundIn = HTTPResponsePart
  typealias OutboundOut = HTTPResponsePart

  private var refusal: Problem?

  init() {}

  func handlerAdded(context: ChannelHandlerContext) {
    let pipeline = context.pipeline.syncOperations
    let rules = HTTP1RulesHandler { [weak self] in self?.refusal = $0 }
    do {
      let parser = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
      try pipeline.addHandler(rules, position: .after(parser))
    } catch {
      // Never serve a connection without these checks.
      context.close(promise: nil)
    }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    if refusal == nil, let error = error as? HTTPParserError { refusal = Problem(error) }
    context.fireErrorCaught(error)
  }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    guard let refusal, case .head(let head) = unwrapOutboundIn(data), head.status == .badRequest,
      head.headerFields[.contentType] == nil
    else { return context.write(data, promise: promise) }
    var bytes = context.channel.allocator.buffer(capacity: 256)
    bytes.writeBytes(refusal.body)
    var answer = HTTPResponse(status: refusal.status, headerFields: head.headerFields)
    answer.headerFields[.date] = HTTPDate.text(Date.now)
    answer.headerFields[.contentType] = "application/problem+json"
    answer.headerFields[.contentLength] = "\(bytes.readableBytes)"
    context.write(wrapOutboundOut(.head(answer)), promise: nil)
    context.write(wrapOutboundOut(.body(bytes)), promise: promise)
  }
}

/// Formats an HTTP date (RFC 9110, section 5.6.7).
enum HTTPDate {
  /// Creating one costs as much as four reads of a key.
  private static let formatter = {
    let formatter = DateFormatter()
    formatter.locale = Locale(identifier: "en_US_POSIX")
    formatter.timeZone = TimeZone(secondsFromGMT: 0)
    formatter.dateFormat = "EEE, dd MMM yyyy HH:mm:ss 'GMT'"
    return formatter
  }()

  static func text(_ date: Date) -> String { formatter.string(from: date) }
}

/// Caches the `Date` header for the current second. Formatting it takes longer than serving a short request.
final class HTTPDateCache: Sendable {
  private let last = Mutex((second: 0, text: ""))

  init() {}

  /// - Parameter now: milliseconds since 1970.
  func text(at now: Int64) -> String {
    last.withLock { last in
      let second = Int(now / 1_000)
      if second != last.second { last = (second, HTTPDate.text(Date(timeIntervalSince1970: Double(second)))) }
      return last.text
    }
  }
}

extension Problem {
  fileprivate init(_ error: HTTPParserError) {
    switch error {
    case .headerOverflow:
      self.init(
        .requestHeaderFieldsTooLarge, "headers_too_large", "the request has too many headers, or a header is too long")
    case .invalidMethod: self.init(.notImplemented, "malformed", "the request has an unknown HTTP method")
    default: self.init(.badRequest, "malformed", "this is not an HTTP request: \(error)")
    }
  }
}
