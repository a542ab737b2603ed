import HTTPTypes
import Logging
import MoaiFlow

/// The log line of one request. It never has the request's path, body or token.
struct RequestLogEntry: Sendable {
  /// The client's `X-Request-Id`, or else a new one.
  let id: String
  private let logger: Logger
  private let start: ContinuousClock.Instant?

  init(of headers: HTTPFields, orElse own: @autoclosure () -> String, _ logger: Logger) {
    id = RequestLogEntry.id(in: headers) ?? own()
    self.logger = logger
    start = logger.logLevel <= .info ? .now : nil
  }

  func end(_ method: HTTPRequest.Method, _ route: String, _ status: HTTPResponse.Status) {
    guard let start else { return }
    logger.info(
      "answered",
      metadata: [
        "request_id": "\(id)", "method": "\(method)", "route": "\(route)", "status": "\(status.code)",
        "ms": "\((ContinuousClock.now - start).milliseconds)",
      ])
  }

  /// The client's ID, if it is safe to put into a log and a header.
  private static func id(in headers: HTTPFields) -> String? {
    guard let id = headers[.requestID], 1...64 ~= id.utf8.count else { return nil }
    let isPlain = id.utf8.allSatisfy { byte in
      switch byte {
      case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
        UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "_"), UInt8(ascii: "."):
        true
      default: false
      }
    }
    return isPlain ? id : nil
  }
}
