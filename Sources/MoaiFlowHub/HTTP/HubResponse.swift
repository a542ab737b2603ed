import HTTPTypes
import Hummingbird
import MoaiFlow
import NIOCore

/// The response of a route handler.
struct HubResponse: Sendable {
  enum Body: Sendable {
    case json(StateValue)
    case text(String, type: String)
    /// An event stream. It is written until it ends or the client disconnects.
    case stream(ResponseBody)
    /// A file, streamed as it is read.
    case file(ResponseBody, type: String)
    case none
  }

  var status: HTTPResponse.Status = .ok
  var headers: HTTPFields = [:]
  var body: Body
  /// The reservation for a large body.
  var memory: Outbox.Parcel?

  @inline(never)  // Keeps the caller's async frame small.
  static func json(_ value: StateValue, status: HTTPResponse.Status = .ok, entityTag: String? = nil) -> HubResponse {
    var response = HubResponse(status: status, body: .json(value))
    if let entityTag { response.headers.append(HTTPField(name: .eTag, value: entityTag)) }
    return response
  }

  /// Serializes the body. Returns nil for a stream or a file.
  @inline(never)  // Keeps the caller's async frame small.
  func whole() -> BufferedResponse? {
    var whole = BufferedResponse(status: status, headers: headers, memory: memory)
    switch body {
    case .json(let value):
      whole.headers.append(HTTPField(name: .contentType, value: "application/json"))
      whole.body = HubResponse.buffer(value)
    case .text(let text, let type):
      whole.headers[.contentType] = type
      whole.body = ByteBuffer(string: text)
    case .none: break
    case .stream, .file: return nil
    }
    return whole
  }

  var response: Response {
    var headers = headers
    switch body {
    case .stream(let body):
      headers[.contentType] = "text/event-stream"
      headers[.cacheControl] = "no-store"
      headers[.vary] = "Accept"
      headers[.accelBuffering] = "no"
      return Response(status: status, headers: headers, body: body)
    case .file(let body, let type):
      headers[.contentType] = type
      return Response(status: status, headers: headers, body: body)
    case .json, .text, .none: return whole()?.response ?? Response(status: status, headers: headers)
    }
  }

  private static func buffer(_ value: StateValue) -> ByteBuffer {
    var bytes = JSONWriter.bytes(value, style: .spaced)
    bytes.append(UInt8(ascii: "\n"))
    return ByteBuffer(bytes: bytes)
  }
}

/// A response whose whole body is in memory.
struct BufferedResponse: Sendable {
  var status: HTTPResponse.Status
  var headers: HTTPFields
  var body: ByteBuffer?
  var memory: Outbox.Parcel?

  var response: Response {
    guard let body, let memory else {
      return Response(status: status, headers: headers, body: body.map { .init(byteBuffer: $0) } ?? .init())
    }
    memory.didEncode()
    let reserved = ResponseBody(contentLength: body.readableBytes) { writer in
      try await writer.write(body)
      memory.didWrite()
      try await writer.finish(nil)
    }
    return Response(status: status, headers: headers, body: reserved)
  }
}

extension Problem {
  var whole: BufferedResponse {
    var headers = headers
    headers[.contentType] = "application/problem+json"
    if let retryAfter { headers[.retryAfter] = "\(retryAfter)" }
    if !allow.isEmpty { headers[.allow] = allow.map(\.rawValue).joined(separator: ", ") }
    if let challenge { headers[.wwwAuthenticate] = challenge }
    if closesConnection { headers[.connection] = "close" }
    return BufferedResponse(status: status, headers: headers, body: ByteBuffer(bytes: body))
  }

  var response: Response { whole.response }

  /// The serialized problem document.
  var body: [UInt8] { JSONWriter.bytes(json, style: .spaced) + [UInt8(ascii: "\n")] }
}
