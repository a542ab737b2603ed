import HTTPTypes
import MoaiFlow
import NIOCore

extension MCPMessage {
  /// Bytes of a body that are read at most, so that its sender gets an answer. Raising it lets one request take longer, not more memory.
  static let longestBody = 64 << 20

  /// Reads the body of a request. If it is too long, only its ID and method are kept.
  static func collect(
    from exchange: inout Exchange, _ configuration: HubConfiguration, _ share: inout BodyBudget.Share
  ) async throws -> (body: ByteBuffer, tooLong: MCPMessage?) {
    var collected = ByteBuffer()
    var scanner = MessageScanner()
    var isTooLong = false
    while let part = try await exchange.readBody() {
      if !isTooLong, collected.readableBytes + part.readableBytes <= configuration.bodyBytes {
        try share.grow(to: collected.readableBytes + part.readableBytes)
        if collected.readableBytes == 0 { collected = part } else { collected.writeImmutableBuffer(part) }
        continue
      }
      isTooLong = true
      collected.withUnsafeReadableBytes { scanner.read($0) }
      collected = ByteBuffer()
      part.withUnsafeReadableBytes { scanner.read($0) }
      guard scanner.count <= longestBody else {
        var problem = Problem(
          .contentTooLarge, "too_large",
          "the body has more than \(configuration.bodyBytes) bytes, so the hub stopped reading it")
        problem.closesConnection = true
        throw problem
      }
    }
    return (collected, isTooLong ? MCPMessage(tooLong: scanner, limit: configuration.bodyBytes) : nil)
  }
}
