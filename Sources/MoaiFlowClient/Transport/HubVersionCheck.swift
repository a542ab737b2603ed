import AsyncHTTPClient
import MoaiCRDT
import MoaiFlow
import NIOCore
import Synchronization

/// Finds out whether a hub has refused a request because the hub is older than this client.
///
/// It asks for the hub's version only after such a refusal, so a successful request costs nothing.
final class HubVersionCheck: Sendable {
  /// Raising it delays the original error for longer if the hub has stopped responding.
  private static let timeout = TimeAmount.seconds(5)
  private static let responseBytes = 64 << 10

  private let client: HTTPClient
  /// The addresses that need no further lookup. An older hub is asked again, because it may have been upgraded.
  private let currentHubs = Mutex<Set<String>>([])

  /// - Parameter client: must have a read timeout.
  init(_ client: HTTPClient) { self.client = client }

  /// The error text for a hub of that version. Nil unless its major and minor version are lower than the client's.
  static func mismatch(with version: String) -> String? {
    let (hub, own) = (majorAndMinor(of: version), majorAndMinor(of: Release.version))
    guard hub.count == 2, hub.lexicographicallyPrecedes(own) else { return nil }
    return "the hub runs MoaiFlow \(version.harmless), but this client is \(Release.version); upgrade the hub"
  }

  private static func majorAndMinor(of version: String) -> [Int] {
    version.split(separator: ".").prefix(2).compactMap { Int($0) }
  }

  /// The error text for the hub at an address. Nil if the hub is current, or does not report its version.
  func mismatch(at hub: String) async -> String? {
    guard !currentHubs.withLock({ $0.contains(hub) }), let version = try? await version(at: hub) else { return nil }
    let text = HubVersionCheck.mismatch(with: version)
    if text == nil { currentHubs.withLock { _ = $0.insert(hub) } }
    return text
  }

  /// Replaces the error of a request that an older hub did not understand.
  func explaining(_ reply: HubReply, from hub: String) async -> HubReply {
    guard case .problem(var problem) = reply, problem.isNotUnderstood, let text = await mismatch(at: hub) else {
      return reply
    }
    problem.detail = text
    problem.error = .invalid(field: "/hub", text)
    return .problem(problem)
  }

  private func version(at hub: String) async throws -> String? {
    let response = try await client.execute(HTTPClientRequest(url: hub + "/healthz"), timeout: HubVersionCheck.timeout)
    let body = try await response.body.collect(upTo: HubVersionCheck.responseBytes)
    return try JSONParser().parse(Array(body.readableBytesView))["version"]?.stringValue
  }
}
