import Foundation
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// Requests that are read from their bytes get the same answers as those that go through the parser and the router.
@Suite("the short way of requests", .processes, .serialized)
struct FastPathTests {
  /// A hub on a copy of one folder, so that both ways tell the same cursors.
  private struct Way {
    private let folder = try? TemporaryFolder()
    let hub: HubProcess

    init(_ seed: MoaiFlowProcess, isShort: Bool) throws {
      let folder = try #require(folder)
      try FileManager.default.copyItem(atPath: seed.folder, toPath: folder.path + "/data")
      var moai = MoaiFlowProcess(folder)
      moai.environment["MOAI_FLOW_SHORT_WAY"] = isShort ? "on" : "off"
      hub = try HubProcess(moai)
    }

    /// What comes until the connection ends, without what differs from answer to answer.
    func answer(to bytes: [UInt8]) throws -> String {
      let connection = try HubConnection(port: hub.port)
      try connection.send(bytes)
      connection.finish()
      let text = String(decoding: try connection.readToEnd(), as: UTF8.self)
      let lines = text.components(separatedBy: "\r\n").filter {
        !$0.lowercased().hasPrefix("x-request-id:") && !$0.lowercased().hasPrefix("date:")
      }
      // The order of headers means nothing, nor does the text behind a status.
      return lines.sorted().joined(separator: "\n").replacing(/(HTTP\/1.1 [0-9]+).*/) { $0.1 }.replacing(
        /"(timestamp|id)": "[^"]*"/, with: ""
      )
      .replacing("127.0.0.1:\(hub.port)", with: "here")
    }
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

  @Test("both ways answer alike, whatever is damaged on the way")
  func sameAnswers() throws {
    let seed = MoaiFlowProcess(try TemporaryFolder())
    try seed("state", "set", "k", "1")
    let (short, long) = (try Way(seed, isShort: true), try Way(seed, isShort: false))
    let seeds = FastPathTests.seeds.map { Array($0.utf8) }
    for (number, bytes) in seeds.enumerated() {
      let (left, right) = (try short.answer(to: bytes), try long.answer(to: bytes))
      #expect(left == right && left.contains("HTTP/1.1 "), "seed \(number)")
    }
    var damage = Damage(seeds: seeds, random: SplitMix64(seed: 9))
    for _ in sample(0..<400) {
      let bytes = damage.next()
      let (left, right) = (try short.answer(to: bytes), try long.answer(to: bytes))
      #expect(left == right, "\(String(decoding: bytes, as: UTF8.self))")
    }
  }

  @Test("answers keep the order of their requests, whichever way each takes")
  func pipelined() throws {
    let hub = try HubProcess()
    let paths = [
      "/healthz", "/metrics", "\(FastPathTests.swarm)/state", "/", "/", "/healthz", "/openapi.json", "/readyz",
    ]
    for step in [1, 7, 1_000_000] {
      let connection = try HubConnection(port: hub.port)
      var bytes = Array(
        (paths + ["/none"]).map { FastPathTests.request("GET \($0)", "X-Request-Id: at\($0.count)\r\n") }.joined().utf8)[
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
    let state = "\(FastPathTests.swarm)/state"
    try hub("PUT", "state/large", #"{"agent_id": "a", "value": "\#(String(repeating: "x", count: 500_000))"}"#)
    let connection = try HubConnection(port: hub.port)
    let reads = String(repeating: FastPathTests.request("GET \(state)/large"), count: 30)
    try connection.send(reads + FastPathTests.request("PUT \(state)/last", "", #"{"agent_id": "a", "value": 1}"#))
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
      let read = FastPathTests.request("GET \(FastPathTests.swarm)/state/large")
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
        try connection.send(FastPathTests.request("POST \(FastPathTests.swarm)/state/n/ops", "", body))
      }
      for connection in connections {
        let answer = String(decoding: try connection.read(), as: UTF8.self)
        #expect(answer.hasPrefix("HTTP/1.1 20"), "\(answer)")
      }
      let value = try hub("GET", "\(FastPathTests.swarm)/state/n").json()["value"]
      #expect(value == .int(Int64(connections.count * round)))
    }
  }

  @Test("a short request is answered in one piece, which the router's answers are not made of")
  func isTaken() throws {
    let hub = try HubProcess()
    let connection = try HubConnection(port: hub.port)
    try connection.send(FastPathTests.request("GET /healthz"))
    let answer = String(decoding: try connection.read(), as: UTF8.self)
    let isShort = ProcessInfo.processInfo.environment["MOAI_FLOW_SHORT_WAY"] != "off"
    // Only the short way writes the length last.
    #expect(answer.contains(/\r\nContent-Length: [0-9]+\r\n\r\n/) == isShort, "\(answer)")
  }
}
