import MoaiFlow
import MoaiFlowClient
import Testing

@testable import ProcessTestSupport

@Suite("a client with a token function", .processes)
struct TokenFunctionTests {
  private actor Issuer {
    private(set) var calls = 0

    func token(failingAt failure: Int = 0) throws -> String {
      calls += 1
      if calls == failure { throw CancellationError() }
      return "token-\(calls)"
    }
  }

  private let issuer = Issuer()

  private func server(accepting token: String) throws -> PlayedServer {
    try PlayedServer { request, _ in
      request.firstRange(of: "Bearer \(token)") != nil
        ? PlayedServer.answer("200 OK", type: "application/json", body: #"{"next": null, "swarms": []}"#)
        : PlayedServer.answer(
          "401 Unauthorized", type: "application/json", body: #"{"code": "unauthorized", "detail": "expired"}"#)
    }
  }

  @Test func concurrentRequestsShareOneRenewal() async throws {
    let front = try server(accepting: "token-2")
    defer { withExtendedLifetime(front) {} }
    let hub = try HubClient(front.url) { try await issuer.token() }
    for request in (0..<8).map({ _ in Task { try await hub.swarms() } }) { #expect(try await request.value == []) }
    #expect(await issuer.calls == 2)
  }

  @Test func aSecondRefusalIsFinal() async throws {
    let front = try server(accepting: "none")
    defer { withExtendedLifetime(front) {} }
    let hub = try HubClient(front.url) { try await issuer.token() }
    await #expect(throws: SwarmError.denied("expired")) { try await hub.swarms() }
    #expect(await issuer.calls == 2)
  }

  @Test func aFailingFunctionIsRetried() async throws {
    let front = try server(accepting: "token-3")
    defer { withExtendedLifetime(front) {} }
    let hub = try HubClient(front.url) { try await issuer.token(failingAt: 2) }
    #expect(try await hub.swarms() == [])
  }
}
