import HTTPTypes
import MoaiFlowHTTPParser
import NIOCore
import NIOEmbedded
import NIOHTTP1

/// Compares the hub's fast request parser with SwiftNIO's.
///
/// If the fast parser accepts a head, SwiftNIO must parse the same head and end the request at the same byte.
enum HTTPTarget: FuzzTarget {
  static let name = "http"
  static let words = [
    "GET ", "PUT ", "POST ", "DELETE ", "HEAD ", "OPTIONS ", " HTTP/1.1\r\n", " HTTP/1.0\r\n", "\r\n", "\r\n\r\n", "\t",
    "Host: ", "Content-Length: ", "Transfer-Encoding: chunked", "Connection: close", "Connection: keep-alive",
    "Proxy-Connection: close", "Upgrade: h2c", "Expect: 100-continue",
  ]
  /// A head that announces a longer body is compared without it.
  private static let bodyLimit = 65_536

  static func seeds() -> [[UInt8]] {
    [
      "GET /healthz HTTP/1.1\r\nHost: localhost:8420\r\n\r\n",
      "GET /v1/swarms/s/state/a%2Fb?at=3&x= HTTP/1.1\r\nHost: [::1]\r\nAccept: */*\r\nConnection: close\r\n\r\n",
      "PUT /v1/swarms/s/state/k HTTP/1.1\r\nhost:a\r\nContent-Length: 2\r\nX-A: \t1\r\nX-A:\r\n\r\n{}GET / HTTP/1.1\r\n",
      "POST /mcp HTTP/1.1\r\nHost: a\r\nConnection: Keep-Alive\r\nContent-Length: 007\r\n\r\n1234567",
      "DELETE /a HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer moai_1\r\nIdempotency-Key: \"k\"\r\n\r\n",
    ].map { Array($0.utf8) }
  }

  static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    guard case .head(let fast) = parse(input[...]) else { return false }
    guard case .incomplete = parse(input[..<(fast.headBytes - 1)]) else {
      throw Finding("a head is complete before its last byte")
    }
    let channel = EmbeddedChannel(handler: ByteToMessageHandler(HTTPRequestDecoder()))
    defer { _ = try? channel.finish() }
    let parts = try feed(input[..<fast.headBytes], to: channel)
    guard case .head(let reference)? = parts.first else { throw Finding("SwiftNIO finds no head") }
    try compare(fast, with: reference)
    try Finding.unless(
      parts.contains(.end(nil)) == (fast.bodyBytes == 0), "the parsers disagree on whether a body follows")
    guard 1...bodyLimit ~= fast.bodyBytes else { return true }
    let body = [UInt8](repeating: UInt8(ascii: "x"), count: fast.bodyBytes)
    try Finding.unless(!(try feed(body.dropLast(), to: channel)).contains(.end(nil)), "SwiftNIO ends the body earlier")
    try Finding.unless(try feed(body.suffix(1), to: channel).last == .end(nil), "SwiftNIO ends the body later")
    return true
  }

  private static func parse(_ bytes: ArraySlice<UInt8>) -> FastRequestHead.Result {
    bytes.withUnsafeBytes { FastRequestHead.parse($0, maxBytes: 8_192, maxFields: 100) }
  }

  private static func feed(_ bytes: ArraySlice<UInt8>, to channel: EmbeddedChannel) throws(Finding)
    -> [HTTPServerRequestPart]
  {
    var parts: [HTTPServerRequestPart] = []
    do {
      try channel.writeInbound(ByteBuffer(bytes: bytes))
      while let part = try channel.readInbound(as: HTTPServerRequestPart.self) { parts.append(part) }
    } catch {
      throw Finding("SwiftNIO rejects the request: \(error)")
    }
    return parts
  }

  private static func compare(_ fast: FastRequestHead, with reference: HTTPRequestHead) throws(Finding) {
    try Finding.unless(fast.method.rawValue == reference.method.rawValue, "the methods differ")
    try Finding.unless(fast.path + (fast.query.map { "?" + $0 } ?? "") == reference.uri, "the targets differ")
    try Finding.unless(fast.isLast != reference.isKeepAlive, "the parsers disagree on keep-alive")
    try Finding.unless(reference.headers["host"] == [fast.authority], "the hosts differ")
    let expected = reference.headers.filter { $0.name.lowercased() != "host" }.map { [$0.name, $0.value] }
    let actual = fast.headers.map { [$0.name.rawName, $0.value] }
    try Finding.unless(actual == expected, "the fields differ: \(actual), but SwiftNIO has \(expected)")
  }
}
