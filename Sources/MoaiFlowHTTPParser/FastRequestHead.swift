package import HTTPTypes

/// An HTTP/1.1 request head in the form that most clients write, parsed without SwiftNIO.
///
/// This parser rejects nothing. It reports anything unusual, valid or not, as ``Result/unsupported``, and the caller
/// must then give the rest of the connection to SwiftNIO's parser. Whenever it does return a head, SwiftNIO would parse
/// the same head and end the request at the same byte. Otherwise a client could smuggle a request. The fuzz target
/// `http` checks this.
package struct FastRequestHead: Sendable {
  package enum Result {
    case head(FastRequestHead)
    /// More bytes are needed.
    case incomplete
    case unsupported
  }

  package let method: HTTPRequest.Method
  /// Percent-encoded, without the query.
  package let path: String
  package let query: String?
  /// The value of `Host`.
  package let authority: String
  /// All fields except `Host`.
  package let headers: HTTPFields
  /// Whether the request has `Connection: close`.
  package let isLast: Bool
  package let headBytes: Int
  package let bodyBytes: Int

  /// Parses the head at the start of `bytes`. A head that exceeds either limit is unsupported.
  package static func parse(_ bytes: UnsafeRawBufferPointer, maxBytes: Int, maxFields: Int) -> Result {
    var reader = Reader(bytes: UnsafeRawBufferPointer(rebasing: bytes.prefix(maxBytes)))
    do throws(Reader.Obstacle) {
      return .head(try reader.request(headers: maxFields))
    } catch {
      return error == .end && bytes.count < maxBytes ? .incomplete : .unsupported
    }
  }
}

private struct Reader {
  enum Obstacle: Error {
    case end
    case unsupported
  }

  private static let space = UInt8(ascii: " ")
  private static let colon = UInt8(ascii: ":")
  private static let (carriageReturn, tab): (UInt8, UInt8) = (0x0D, 0x09)

  let bytes: UnsafeRawBufferPointer
  private var place = 0

  init(bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

  mutating func request(headers limit: Int) throws(Obstacle) -> FastRequestHead {
    let method = try method()
    let (path, query) = try target()
    try expect("HTTP/1.1\r\n")
    var headers = HTTPFields()
    headers.reserveCapacity(8)
    var (authority, length, isLast): (String?, Int?, Bool) = (nil, nil, false)
    while try byte() != Reader.carriageReturn {
      let name = try name()
      let value = try value()
      switch name {
      case .host:
        guard authority == nil, !value.isEmpty, value.allSatisfy(Reader.isInHost) else { throw .unsupported }
        authority = Reader.text(value)
        continue
      case .contentLength:
        guard length == nil, 1...9 ~= value.count, value.allSatisfy({ 0x30...0x39 ~= $0 }) else { throw .unsupported }
        length = value.reduce(0) { $0 * 10 + Int($1 - 0x30) }
      case .transferEncoding, .upgrade, .proxyConnection: throw .unsupported
      case .connection:
        switch Reader.text(value).lowercased() {
        case "close": isLast = true
        case "keep-alive" where !isLast: break
        default: throw .unsupported
        }
      default: break
      }
      headers.append(HTTPField(name: name, value: value))
      guard headers.count < limit else { throw .unsupported }
    }
    try expect("\r\n")
    guard let authority else { throw .unsupported }
    return FastRequestHead(
      method: method, path: path, query: query, authority: authority, headers: headers, isLast: isLast,
      headBytes: place, bodyBytes: length ?? 0)
  }

  private func byte() throws(Obstacle) -> UInt8 {
    guard place < bytes.count else { throw .end }
    return bytes[place]
  }

  /// Consumes one or more bytes that satisfy `fits`, and the next byte, which must be `end`.
  private mutating func take(
    until end: UInt8, _ fits: (UInt8) -> Bool
  ) throws(Obstacle) -> UnsafeRawBufferPointer {
    let start = place
    while try fits(byte()) { place += 1 }
    guard place > start, try byte() == end else { throw .unsupported }
    defer { place += 1 }
    return UnsafeRawBufferPointer(rebasing: bytes[start..<place])
  }

  private mutating func expect(_ text: StaticString) throws(Obstacle) {
    for index in 0..<text.utf8CodeUnitCount {
      guard try byte() == text.utf8Start[index] else { throw .unsupported }
      place += 1
    }
  }

  private mutating func method() throws(Obstacle) -> HTTPRequest.Method {
    switch Reader.text(try take(until: Reader.space) { 0x41...0x5A ~= $0 }) {
    case "GET": return .get
    case "PUT": return .put
    case "POST": return .post
    case "DELETE": return .delete
    case "HEAD": return .head
    case "OPTIONS": return .options
    default: throw .unsupported
    }
  }

  /// A path with an optional query. Absolute URLs are left to SwiftNIO.
  private mutating func target() throws(Obstacle) -> (path: String, query: String?) {
    guard try byte() == UInt8(ascii: "/") else { throw .unsupported }
    let target = try take(until: Reader.space, Reader.isInTarget)
    guard let mark = target.firstIndex(of: UInt8(ascii: "?")) else { return (Reader.text(target), nil) }
    return (
      Reader.text(UnsafeRawBufferPointer(rebasing: target[..<mark])),
      Reader.text(UnsafeRawBufferPointer(rebasing: target[(mark + 1)...]))
    )
  }

  private mutating func name() throws(Obstacle) -> HTTPField.Name {
    guard let name = HTTPField.Name(Reader.text(try take(until: Reader.colon, Reader.isInToken))) else {
      throw .unsupported
    }
    return name
  }

  /// The field value, without surrounding whitespace.
  private mutating func value() throws(Obstacle) -> UnsafeRawBufferPointer {
    while Reader.isBlank(try byte()) { place += 1 }
    let start = place
    while Reader.isInValue(try byte()) { place += 1 }
    let end = place
    try expect("\r\n")
    // SwiftNIO keeps trailing whitespace, and rejects a tab after a length.
    guard end == start || !Reader.isBlank(bytes[end - 1]) else { throw .unsupported }
    return UnsafeRawBufferPointer(rebasing: bytes[start..<end])
  }

  private static func text(_ bytes: UnsafeRawBufferPointer) -> String { String(decoding: bytes, as: UTF8.self) }

  private static func isBlank(_ byte: UInt8) -> Bool { byte == space || byte == tab }

  private static func isInValue(_ byte: UInt8) -> Bool { 0x20...0x7E ~= byte || byte == tab }

  private static func isAlphanumeric(_ byte: UInt8) -> Bool {
    switch byte {
    case 0x30...0x39, 0x41...0x5A, 0x61...0x7A: true
    default: false
    }
  }

  /// The characters that RFC 3986 allows in a path and a query.
  private static func isInTarget(_ byte: UInt8) -> Bool {
    switch byte {
    case 0x21, 0x24...0x3B, 0x3D, 0x3F...0x5A, 0x5F, 0x61...0x7A, 0x7E: true
    default: false
    }
  }

  private static func isInToken(_ byte: UInt8) -> Bool {
    isAlphanumeric(byte) || byte == UInt8(ascii: "-") || byte == UInt8(ascii: "_")
  }

  private static func isInHost(_ byte: UInt8) -> Bool {
    switch byte {
    case UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: ":"), UInt8(ascii: "["), UInt8(ascii: "]"): true
    default: isAlphanumeric(byte)
    }
  }
}

extension HTTPField.Name {
  fileprivate static let host = HTTPField.Name("Host")!
  /// SwiftNIO's parser treats it like `Connection`.
  fileprivate static let proxyConnection = HTTPField.Name("Proxy-Connection")!
}
