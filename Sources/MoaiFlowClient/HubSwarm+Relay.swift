import AsyncHTTPClient
package import MoaiFlow
import NIOCore
import NIOHTTP1
import Synchronization

extension HubClient {
  private static let processRights = Mutex<AttemptRights?>(nil)

  /// Limits all requests of this process, which belongs to one of the runner's agents.
  package static var rights: AttemptRights? {
    get { processRights.withLock { $0 } }
    set { processRights.withLock { $0 = newValue } }
  }
}

extension HubSwarm {
  /// Sends another program's request once, with this client's token, and writes the response as HTTP/1.1.
  package func relay(
    _ method: String, _ target: String, headers: [(String, String)], body: [UInt8],
    to write: @Sendable ([UInt8]) async throws -> Void
  ) async throws {
    let response = try await transport.relay(method, target, headers: headers, body: body)
    let fields = response.headers.filter { !["connection", "transfer-encoding"].contains($0.name.lowercased()) }.map {
      "\($0): \($1)\r\n"
    }
    try await write(
      Array(
        "HTTP/1.1 \(response.status.code) \(response.status.reasonPhrase)\r\n\(fields.joined())Connection: close\r\n\r\n"
          .utf8))
    for try await part in response.body { try await write(Array(part.readableBytesView)) }
  }

  /// Whether the hub rejects an invalid header of rights. A hub that ignores the header would not limit a sandbox.
  package func enforcesAttemptRights() async throws -> Bool {
    try await transport.relay("GET", "/v1/swarms", headers: [(AttemptRights.header, "?")], body: []).status
      == .badRequest
  }
}
