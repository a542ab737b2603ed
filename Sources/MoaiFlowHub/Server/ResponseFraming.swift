import HTTPTypes
import MoaiFlow
import NIOCore

/// Encodes a response as its request needs it. A whole response takes one buffer, and so one system call.
struct ResponseFraming: Sendable {
  /// HTTP/1.0 has no chunks, so a stream ends with its connection (RFC 9112, section 6.1).
  var isOld = false
  /// A response to HEAD has the headers of GET, and no body (RFC 9110, section 9.3.2).
  var omitsBody = false
  /// Whether the connection ends after the response.
  var isLast = false

  /// Returns the head, followed by the body unless that is streamed.
  @inline(never)  // Keeps the caller's async frame small.
  func encode(_ response: HubResponse, requestID: String, date: String) -> ByteBuffer {
    var head: [UInt8] = []
    head.reserveCapacity(512)
    func add(_ name: String, _ value: String) {
      head += name.utf8
      head += ": ".utf8
      head += value.utf8
      head += "\r\n".utf8
    }
    head += (isOld ? "HTTP/1.0 " : "HTTP/1.1 ").utf8
    head += String(response.status.code).utf8
    head += " ".utf8
    head += response.status.reasonPhrase.utf8
    head += "\r\n".utf8
    add("Server", Hub.serverName)
    add("Date", date)
    add("X-Request-Id", requestID)
    // `HTTPField` has removed the line breaks from these values.
    for field in response.headers { add(field.name.rawName, field.value) }
    if let type = response.body.contentType { add("Content-Type", type) }
    let body = response.body.bytes
    if let body {
      // RFC 9110, section 8.6
      if response.status != .noContent, response.status != .notModified { add("Content-Length", String(body.count)) }
    } else if !isOld {
      add("Transfer-Encoding", "chunked")
    }
    if isLast || response.closesConnection { add("Connection", "close") }
    head += "\r\n".utf8

    let content = omitsBody ? [] : body ?? []
    var buffer = ByteBufferAllocator().buffer(capacity: head.count + content.count)
    buffer.writeBytes(head)
    buffer.writeBytes(content)
    return buffer
  }

  /// The buffers that carry a part of a streamed body. The part is not copied, because many streams may share it.
  func frame(_ part: ByteBuffer) -> [ByteBuffer] {
    // An empty chunk would end the body.
    guard !isOld, part.readableBytes > 0 else { return [part] }
    return [ByteBuffer(string: String(part.readableBytes, radix: 16) + "\r\n"), part, Self.lineEnd]
  }

  /// The bytes that end a streamed body.
  var streamEnd: ByteBuffer { ByteBuffer(string: isOld ? "" : "0\r\n\r\n") }

  private static let lineEnd = ByteBuffer(string: "\r\n")
}

extension HubResponse.Body {
  fileprivate var contentType: String? {
    switch self {
    case .json: "application/json"
    case .text(_, let type), .file(_, let type): type
    case .stream: "text/event-stream"
    case .none: nil
    }
  }

  /// Nil if the body is streamed.
  fileprivate var bytes: [UInt8]? {
    switch self {
    case .json(let value):
      var bytes = JSONWriter.bytes(value, style: .spaced)
      bytes.append(UInt8(ascii: "\n"))
      return bytes
    case .text(let text, _): return Array(text.utf8)
    case .none: return []
    case .stream, .file: return nil
    }
  }
}
