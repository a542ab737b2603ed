import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import Testing

@testable import ProcessTestSupport

@Suite("the Swift client at a hub of another version", .processes)
struct HubVersionTests {
  private static let upgrade = "the hub runs MoaiFlow 0.7.0, but this client is \(Release.version); upgrade the hub"

  /// Refuses every request but the one for its version. Without a version, it refuses that one too.
  private func server(version: String?, status: String = "404 Not Found", code: String = "not_found") throws
    -> PlayedServer
  {
    try PlayedServer { request, _ in
      if let version, request.hasPrefix("GET /healthz ") {
        return PlayedServer.answer("200 OK", type: "application/json", body: #"{"version": "\#(version)"}"#)
      }
      let problem = #"{"code": "\#(code)", "detail": "the original error"}"#
      return PlayedServer.answer(status, type: "application/problem+json", body: problem)
    }
  }

  private func lookups(at server: PlayedServer) -> Int { server.received.count { $0.hasPrefix("GET /healthz ") } }

  /// The errors of a read, a write and a stream.
  private func errors(at server: PlayedServer) async throws -> [String] {
    let hub = try HubClient(server.url)
    let state = try hub.swarm().join(as: "ann").state
    let start = Cursor(epoch: Epoch(1), revision: 0)
    var errors: [String] = []
    do { _ = try await hub.swarms() } catch { errors.append("\(error)") }
    do { _ = try await state.increment("n") } catch { errors.append("\(error)") }
    do { for try await _ in state.follow(since: .after(.cursor(start))) {} } catch { errors.append("\(error)") }
    #expect(errors.count == 3)
    return errors
  }

  @Test(arguments: [
    ("404 Not Found", "not_found"), ("405 Method Not Allowed", "method_not_allowed"),
    ("422 Unprocessable Content", "invalid"),
  ])
  func aRequestThatAnOlderHubDoesNotUnderstandNamesBothVersions(status: String, code: String) async throws {
    let server = try server(version: "0.7.0", status: status, code: code)
    defer { withExtendedLifetime(server) {} }
    for error in try await errors(at: server) { #expect(error == "/hub: \(Self.upgrade)") }
  }

  @Test(arguments: [Release.version, "0.100.0", "100.0.0", "unknown"])
  func aHubThatIsNotOlderIsAskedOnceAndKeepsItsError(version: String) async throws {
    let server = try server(version: version)
    for error in try await errors(at: server) { #expect(error.contains("the original error")) }
    #expect(lookups(at: server) == 1)
  }

  @Test func theOriginalErrorStandsIfTheLookupFails() async throws {
    let server = try server(version: nil)
    defer { withExtendedLifetime(server) {} }
    for error in try await errors(at: server) { #expect(error.contains("the original error")) }
  }

  @Test func otherErrorsCauseNoLookup() async throws {
    let server = try server(version: "0.7.0", status: "403 Forbidden", code: "forbidden")
    for error in try await errors(at: server) { #expect(error.contains("the original error")) }
    #expect(lookups(at: server) == 0)
  }

  @Test func aToolThatAnOlderHubLacksNamesBothVersions() async throws {
    let server = try PlayedServer { request, _ in
      let body =
        request.hasPrefix("GET /healthz ")
        ? #"{"version": "0.7.0"}"# : #"{"jsonrpc": "2.0", "error": {"code": -32602}}"#
      return PlayedServer.answer("200 OK", type: "application/json", body: body)
    }
    defer { withExtendedLifetime(server) {} }
    let response = try await HubClient(server.url).swarm().send(mcp: [:], as: AgentID("ann"), wait: .zero)
    guard case .problem(let code, let detail) = response else {
      Issue.record("the response is \(response)")
      return
    }
    #expect(code == "invalid" && detail == Self.upgrade)
  }
}
