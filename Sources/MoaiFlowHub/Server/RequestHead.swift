import HTTPTypes
import NIOHTTP1

/// The head of a request that follows the rules of RFC 9112.
final class RequestHead: Sendable {
  let method: HTTPRequest.Method
  /// Without the query, percent-encoded.
  let path: String
  let query: String?
  /// All fields except `Host`.
  let headers: HTTPFields
  /// From an absolute target, or else from `Host` (section 3.2.2). Only an HTTP/1.0 request may lack it.
  let authority: String?
  let framing: ResponseFraming
  /// Whether the client waits for `100 Continue` before it sends the body (RFC 9110, section 10.1.1).
  let expectsContinue: Bool
  let client: ClientConnection

  init(_ head: HTTPRequestHead, from client: ClientConnection) throws(Problem) {
    guard let method = HTTPRequest.Method(head.method.rawValue) else { throw Problem(HTTPParserError.invalidMethod) }
    var headers = HTTPFields()
    headers.reserveCapacity(head.headers.count)
    var hosts: [String] = []
    var (changesProtocol, expectsContinue) = (method == .connect, false)
    for line in head.headers {
      guard let name = HTTPField.Name(line.name) else { throw Problem(HTTPParserError.invalidHeaderToken) }
      let field = HTTPField(name: name, value: line.value)
      switch name {
      case .host:
        hosts.append(field.value)
        continue
      case .upgrade: changesProtocol = true
      case .expect: expectsContinue = field.value.lowercased() == "100-continue"
      default: break
      }
      headers.append(field)
    }
    let isOld = head.version == .http1_0
    let target = RequestTarget(head.uri)
    if let authority = target.authority {
      self.authority = authority
    } else {
      authority = try RequestHead.authority(from: hosts, isRequired: !isOld)
    }
    self.method = method
    path = target.path
    query = target.query
    self.headers = headers
    self.expectsContinue = expectsContinue && !isOld
    // The hub never changes protocols (RFC 9110, section 7.8), but SwiftNIO's decoder stops after such a request.
    framing = ResponseFraming(
      isOld: isOld, omitsBody: method == .head, isLast: isOld || !head.isKeepAlive || changesProtocol)
    self.client = client
  }

  private static let notInHost = Array(" \t/?#@,\\".utf8)

  /// An HTTP/1.1 request has exactly one `Host` (section 3.2).
  private static func authority(from hosts: [String], isRequired: Bool) throws(Problem) -> String? {
    guard let host = hosts.first else {
      if isRequired { throw Problem(.badRequest, "malformed", "the request has no Host header") }
      return nil
    }
    guard hosts.count == 1 else {
      throw Problem(.badRequest, "malformed", "the request must have one Host header, not \(hosts.count)")
    }
    guard !host.utf8.contains(where: notInHost.contains) else {
      throw Problem(.badRequest, "malformed", "\(host) is not a valid Host")
    }
    return host
  }
}

/// The parts of a path with a query, or of an absolute URL.
private struct RequestTarget {
  var authority: String?
  var path: String
  var query: String?

  init(_ target: String) {
    let (slash, mark) = (UInt8(ascii: "/"), UInt8(ascii: "?"))
    path = target
    if target.utf8.first == slash, !target.utf8.contains(mark) { return }
    var rest = target.utf8[...]
    if let start = rest.firstIndex(of: mark) {
      query = String(decoding: rest[start...].dropFirst(), as: UTF8.self)
      rest = rest[..<start]
    }
    if rest.first != slash, let scheme = rest.firstRange(of: "://".utf8) {
      let host = rest[scheme.upperBound...].prefix { $0 != slash }
      authority = String(decoding: host, as: UTF8.self)
      rest = rest[host.endIndex...]
    }
    path = rest.isEmpty ? "/" : String(decoding: rest, as: UTF8.self)
  }
}

extension HTTPField.Name {
  fileprivate static let host = HTTPField.Name.known("Host")
}

extension Problem {
  init(_ error: HTTPParserError) {
    switch error {
    case .headerOverflow:
      self.init(
        .requestHeaderFieldsTooLarge, "headers_too_large", "the request has too many headers, or a header is too long")
    case .invalidMethod: self.init(.notImplemented, "malformed", "the request has an unknown HTTP method")
    default: self.init(.badRequest, "malformed", "this is not an HTTP request: \(error)")
    }
  }
}
