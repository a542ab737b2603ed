import Foundation
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

@Suite("a hub's connections", .processes, .serialized)
struct ConnectionTests {
  /// Sends bytes, closes the output, and returns all that the hub sends until the connection ends.
  private static func response(to text: String, from hub: HubProcess) throws -> String {
    try response(to: Array(text.utf8), from: hub)
  }

  private static func response(to bytes: [UInt8], from hub: HubProcess) throws -> String {
    let connection = try HubConnection(port: hub.port)
    try connection.send(bytes)
    connection.finish()
    return String(decoding: try connection.readToEnd(), as: UTF8.self)
  }

  private static func statuses(in text: String) -> [Int] {
    text.matches(of: /HTTP\/1\.[01] ([0-9]{3})/).compactMap { Int($0.1) }
  }

  private static func request(_ line: String, _ headers: String = "", _ body: String = "") -> String {
    "\(line) HTTP/1.1\r\nHost: localhost\r\n\(headers)Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
  }

  private static let swarm = "/v1/swarms/default"

  private static let seeds: [String] = [
    request("GET \(swarm)/state/k"), request("GET \(swarm)/state?prefix=k&include=value"),
    request("PUT \(swarm)/state/k", "Content-Type: application/json\r\n", #"{"agent_id": "a", "value": 1}"#),
    request("POST \(swarm)/state/n/ops", "", #"{"agent_id": "a", "ops": [{"op": "increment", "by": 1}]}"#),
    request("DELETE \(swarm)/state/k?agent_id=a", "Connection: close\r\n"),
    request("GET /healthz", "Accept: */*\r\nUser-Agent: a b\r\nConnection: keep-alive\r\n") + request("GET /readyz"),
    request("GET \(swarm)/state/none", "If-None-Match: *\r\nX-Request-Id: mine\r\n"),
    request("HEAD \(swarm)/state/k", "Transfer-Encoding: chunked\r\n"),
    request("PUT \(swarm)/state/a%2Fb", "Idempotency-Key: \"k\"\r\n", #"{"agent_id": "a", "value": [1, "b"]}"#),
  ]

  @Test("a damaged request gets a response that blames the client, and its connection ends")
  func damagedRequests() throws {
    let hub = try HubProcess()
    var damage = Damage(seeds: Self.seeds.map { Array($0.utf8) }, random: SplitMix64(seed: 9))
    for _ in sample(0..<400) {
      let bytes = damage.next()
      let text = try Self.response(to: bytes, from: hub)
      let request = String(decoding: bytes, as: UTF8.self)
      #expect(text.hasPrefix("HTTP/1.") || request.allSatisfy(\.isNewline), "\(request)")
      #expect(Self.statuses(in: text).allSatisfy { $0 < 500 || $0 == 501 }, "\(request)")
    }
    #expect(try hub("GET", "/healthz").status == 200)
  }

  @Test("a malformed request is answered after the earlier ones, and no later one is served")
  func malformedInPipeline() throws {
    let hub = try HubProcess()
    let write = Self.request("PUT \(Self.swarm)/state/k", "", #"{"agent_id": "a", "value": 1}"#)
    let broken = [
      "GET / HTTP/1.1\r\nHo st: localhost\r\n\r\n", "GET / HTTP/1.1\r\n\r\n",
      "PUT \(Self.swarm)/state/k HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n",
    ]
    // The hub needs several reads for these, and makes them while the first request waits.
    let writes = String(repeating: write, count: 200)
    let wait = "GET \(Self.swarm)/state/k?at_least=1000&wait_ms=50"
    for request in broken {
      let text = try Self.response(to: Self.request(wait) + request + writes, from: hub)
      #expect(Self.statuses(in: text) == [503, 400], "\(text)")
    }
    let last = Self.request(wait, "Connection: close\r\n")
    #expect(Self.statuses(in: try Self.response(to: last + writes, from: hub)) == [503])
    #expect(try hub("GET", "state/k").status == 404)
  }

  @Test("the body of a refused request is skipped, also when it looks like a request and comes after the response")
  func refusedBody() throws {
    let hub = try HubProcess()
    let inner = Self.request("PUT \(Self.swarm)/state/k", "", #"{"agent_id": "a", "value": 1}"#)
    let connection = try HubConnection(port: hub.port)
    try connection.send("PUT /none HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(inner.utf8.count)\r\n\r\n")
    #expect(Self.statuses(in: String(decoding: try connection.read(), as: UTF8.self)) == [404])
    try connection.send(inner + Self.request("GET \(Self.swarm)/state/k"))
    connection.finish()
    #expect(Self.statuses(in: String(decoding: try connection.readToEnd(), as: UTF8.self)) == [404])
  }

  @Test("a hub that stops still sends the rest of a large response")
  func shutdownDuringResponse() throws {
    let hub = try HubProcess()
    let size = 8_000_000
    try hub("PUT", "state/large", #"{"agent_id": "a", "value": "\#(String(repeating: "x", count: size))"}"#)
    let (reader, idle) = (try HubConnection(port: hub.port), try HubConnection(port: hub.port))
    try idle.send(Self.request("GET /healthz"))
    _ = try idle.read()
    try reader.send(Self.request("GET \(Self.swarm)/state/large"))
    let start = try reader.read()
    kill(hub.running.process.processIdentifier, SIGTERM)
    // The shutdown has begun once it closes the idle connection.
    #expect(try idle.readToEnd().isEmpty)
    #expect(start.count + (try reader.readToEnd().count) > size)
  }

  @Test("responses keep the order of their requests")
  func pipelined() throws {
    let hub = try HubProcess()
    let paths = [
      "/healthz", "/metrics", "\(Self.swarm)/state", "/", "/", "/healthz", "/openapi.json", "/readyz",
    ]
    for step in [1, 7, 1_000_000] {
      let connection = try HubConnection(port: hub.port)
      var bytes = Array(
        (paths + ["/none"]).map { Self.request("GET \($0)", "X-Request-Id: at\($0.count)\r\n") }.joined().utf8)[
          ...]
      while !bytes.isEmpty {
        try connection.send(Array(bytes.prefix(step)))
        bytes = bytes.dropFirst(step)
      }
      connection.finish()
      let text = String(decoding: try connection.readToEnd(), as: UTF8.self)
      let ids = text.matches(of: /(?i)X-Request-Id: at([0-9]+)\r\n/).compactMap { Int($0.1) }
      #expect(ids == (paths + ["/none"]).map(\.count), "\(step) bytes at a time")
    }
  }

  @Test("a client that does not read is taken no further requests from, and has every answer once it does")
  func slowReader() throws {
    let hub = try HubProcess()
    let state = "\(Self.swarm)/state"
    try hub("PUT", "state/large", #"{"agent_id": "a", "value": "\#(String(repeating: "x", count: 500_000))"}"#)
    let connection = try HubConnection(port: hub.port)
    let reads = String(repeating: Self.request("GET \(state)/large"), count: 30)
    try connection.send(reads + Self.request("PUT \(state)/last", "", #"{"agent_id": "a", "value": 1}"#))
    connection.finish()
    // A hub that went on would be through with them before it is with these.
    for _ in 0..<45 { try hub("GET", "state/large") }
    #expect(try hub("GET", "state/last").status == 404)
    let bytes = try connection.readToEnd()
    #expect(bytes.count > 30 * 500_000)
    #expect(String(decoding: bytes.suffix(1_000), as: UTF8.self).contains("HTTP/1.1 201"))
  }

  @Test("a client that says no more has all answers before the end, also those that wait in the hub")
  func endsEarly() throws {
    let hub = try HubProcess()
    try hub("PUT", "state/large", #"{"agent_id": "a", "value": "\#(String(repeating: "x", count: 500_000))"}"#)
    // At one of these counts the system has taken all answers but the last one.
    let connections = try (1...10).map { count in
      let connection = try HubConnection(port: hub.port)
      let read = Self.request("GET \(Self.swarm)/state/large")
      try connection.send(String(repeating: read, count: count))
      connection.finish()
      return connection
    }
    for _ in 0..<15 { try hub("GET", "state/large") }
    #expect(try connections.map { try $0.readToEnd().count / 500_000 } == Array(1...10))
  }

  @Test("requests of many connections at once are all answered, again and again")
  func crowd() throws {
    let hub = try HubProcess()
    // More than tasks that stay to wait for more work.
    let connections = try (0..<300).map { _ in try HubConnection(port: hub.port) }
    for round in 1...3 {
      for connection in connections {
        let body = #"{"agent_id": "a", "ops": [{"op": "increment", "by": 1}]}"#
        try connection.send(Self.request("POST \(Self.swarm)/state/n/ops", "", body))
      }
      for connection in connections {
        let answer = String(decoding: try connection.read(), as: UTF8.self)
        #expect(answer.hasPrefix("HTTP/1.1 20"), "\(answer)")
      }
      let value = try hub("GET", "\(Self.swarm)/state/n").json()["value"]
      #expect(value == .int(Int64(connections.count * round)))
    }
  }
}
