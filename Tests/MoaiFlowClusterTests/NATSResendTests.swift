import MoaiFlowCluster
import Testing

@testable import MoaiFlowNATS

/// Requests that are sent again after a timeout, as reads from a replica are.
@Suite(
  .enabled(if: NATSServer.isThere, "nats-server or libnats was not found, so resends were NOT tested"),
  .timeLimit(.minutes(2)))
struct NATSResendTests {
  /// Runs `body` with a client and a replica that receives the client's requests but does not respond by itself.
  private func withConnections(
    _ body: (_ client: NATSConnection, _ replica: NATSConnection, _ requests: AsyncStream<[UInt8]>) async throws -> Void
  ) async throws {
    let server = try await NATSServer()
    let client = try NATSConnection(NATSOptions(servers: [server.url]))
    let replica = try NATSConnection(NATSOptions(servers: [server.url]))
    defer {
      client.close()
      replica.close()
      withExtendedLifetime(server) {}
    }
    try await body(client, replica, try #require(replica.stream("get", .unbounded) { $0.bytes }))
  }

  @Test("a request without a response is sent again only as often as it allows")
  func limit() async throws {
    try await withConnections { client, _, requests in
      #expect(await client.request("get", [1], milliseconds: 100, resends: 2) == nil)
      // The marker follows every attempt.
      client.publish("get", [0])
      #expect(await requests.prefix { $0 != [0] }.reduce(0) { count, _ in count + 1 } == 3)
    }
  }

  @Test("a response to the first attempt counts after the request was sent again")
  func lateResponse() async throws {
    try await withConnections { client, replica, requests in
      // The response to the client's first request reveals its inbox. The next request has the number 2.
      let first = try #require(await client.request("$JS.API.INFO", [], milliseconds: 60_000)?.first)
      async let response = client.request("get", [1], milliseconds: 100, resends: 1_000)
      for await _ in requests.prefix(2) {}
      replica.publish(first.subject.dropLast() + "2", [7])
      #expect(await response?.map(\.bytes) == [[7]])
    }
  }

  private func page(of sequences: [UInt64?]) -> [UInt64] {
    let messages = sequences.map {
      NATSConnection.Message(subject: "", status: nil, sequence: $0, time: nil, bytes: [])
    }
    return NATSBlobs.page(from: messages, after: 4).map(\.sequence)
  }

  @Test("a page has each blob once if the responses to two attempts interleave")
  func interleavedResponses() {
    #expect(page(of: [5, 5, 6, 7, 6, 8, nil]) == [5, 6, 7, 8])
  }

  @Test("a page ends before a lost message, unless another attempt delivers it")
  func lostMessage() {
    #expect(page(of: [5, 7, 8, nil]) == [5])
    #expect(page(of: [6, 7, nil]) == [])
    #expect(page(of: [5, 7, 5, 6, 7, nil]) == [5, 6, 7])
  }
}
