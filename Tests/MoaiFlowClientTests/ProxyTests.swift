import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// The proxies of `docs/operate/Security.md`, each as the page configures it but for names, certificates and ports.
@Suite(
  "a hub behind a proxy", .processes, .serialized,
  .enabled(if: Proxy.program("caddy") != nil && Proxy.program("nginx") != nil, "caddy or nginx was not found"))
struct ProxyTests {
  enum Kind: String, CaseIterable, Sendable {
    case caddy, nginx
  }

  @Test("events pass at once, and so do keys with a slash and large bodies", arguments: Kind.allCases)
  func events(kind: Kind) async throws {
    let hub = try HubProcess()
    let proxy = try await Proxy(kind, before: hub.port)
    defer { withExtendedLifetime(proxy) {} }
    let front = HubAddress(port: proxy.port)
    let stream = try front.stream("changes")
    // A proxy that buffers the stream would never deliver an event, because the next write waits for it.
    for number in 1...20 {
      try hub("PUT", "state/a%2Fb", #"{"agent_id": "ann", "value": \#(number)}"#)
      #expect(try stream.next()?.json()["revision"] == .int(Int64(number)))
    }
    #expect(try front("GET", "state/a%2Fb").json()["value"] == 20)
    let long = String(repeating: "x", count: 400_000)
    let writes = (0..<8).map { #"{"state_key": "k\#($0)", "value": "\#(long)"}"# }.joined(separator: ",")
    #expect(try front("POST", "batch", #"{"agent_id": "ann", "writes": [\#(writes)]}"#).status == 201)
  }

  @Test("a client that leaves while it waits takes no task", arguments: Kind.allCases)
  func leaving(kind: Kind) async throws {
    let hub = try HubProcess()
    let proxy = try await Proxy(kind, before: hub.port)
    defer { withExtendedLifetime(proxy) {} }
    func waits() throws -> Bool { try hub("GET", "/metrics").body.contains("\nmoai_flow_waits 1\n") }
    do {
      let waiting = try HubAddress(port: proxy.port).ask(
        "POST", "tasks/claim", #"{"agent_id": "gone", "wait_ms": 60000}"#, headers: ["Connection": "keep-alive"])
      try await eventually("the claim waits") { try waits() }
      withExtendedLifetime(waiting) {}
    }
    try await eventually("the hub notices that its client has left") { try !waits() }
    let task = try hub("POST", "tasks", #"{"agent_id": "boss", "payload": 1}"#).json()
    #expect(try hub("GET", "tasks/\(task["id"]?.stringValue ?? "")").json()["state"] == "ready")
  }

  @Test(
    "a hub that restarts costs a client nothing: no write is lost or made twice, no event missed",
    arguments: Kind.allCases)
  func restarts(kind: Kind) async throws {
    let hub = try HubProcess()
    let port = hub.port
    let proxy = try await Proxy(kind, before: port)
    defer { withExtendedLifetime(proxy) {} }
    let url = "http://127.0.0.1:\(proxy.port)"
    let swarm = try HubClient(url).swarm()
    let follower = Task { () -> Int64 in
      for try await batch in swarm.state.follow(prefix: "n") {
        if let value = try await swarm.state.read("n")?.value.intValue, value == 200 { return value }
        _ = batch
      }
      return 0
    }
    let writers = (0..<4).map { number in
      Task {
        let agent = try swarm.join(as: "agent-\(number)")
        for _ in 0..<50 { try await agent.state.increment("n") }
      }
    }
    var environment = hub.moai
    environment.environment["MOAI_FLOW_DATA"] = nil
    for round in 1...3 {
      try await eventually { try await swarm.status().revision >= Revision(round * 40) }
      hub.stopAtOnce()
      // A command that begins while nobody is there.
      let command = Task.detached { [environment] in
        try environment.run(["state", "incr", "by-hand", "--hub", url])
      }
      let late = try HubAddress(port: proxy.port).send("GET", "/healthz")
      #expect(late.status >= 500)
      try hub.start(port: port)
      try await command.value.expectSuccess("\(round)\n")
    }
    for writer in writers { try await writer.value }
    #expect(try await follower.value == 200)
    #expect(try await swarm.state.read("n")?.value == 200)
  }
}

/// A proxy as a process of its own, on a free port.
private final class Proxy {
  let port: Int
  private let process = Process()
  private let folder: TemporaryFolder

  init(_ kind: ProxyTests.Kind, before hub: Int) async throws {
    let program = try #require(Proxy.program(kind.rawValue))
    folder = try TemporaryFolder()
    port = PlayedServer.freePort()
    let page = try Proxy.configuration(of: kind).replacing("127.0.0.1:8420", with: "127.0.0.1:\(hub)")
    process.executableURL = program
    switch kind {
    case .caddy:
      let site = page.replacing("hub.example.org", with: "http://127.0.0.1:\(port)")
      let file = try folder.file("Caddyfile", Array("{\n  admin off\n}\n\(site)".utf8))
      process.arguments = ["run", "--adapter", "caddyfile", "--config", file]
      process.environment = ["HOME": folder.path, "XDG_DATA_HOME": folder.path, "XDG_CONFIG_HOME": folder.path]
    case .nginx:
      let server = page.replacing("listen 443 ssl;", with: "listen 127.0.0.1:\(port);")
        .replacing(/[ ]*ssl_certificate.*\n/) { _ in "" }
      let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map {
        "  \($0)_temp_path \(folder.path)/\($0);\n"
      }
      let file = try folder.file(
        "nginx.conf",
        Array(
          """
          daemon off;
          master_process off;
          pid \(folder.path)/pid;
          error_log \(folder.path)/errors;
          events {}
          http {
            access_log off;
          \(temporary.joined())\(server)
          }
          """.utf8))
      process.arguments = ["-c", file, "-p", folder.path, "-e", folder.path + "/errors"]
    }
    process.standardOutput = FileHandle.nullDevice
    process.standardError = FileHandle.nullDevice
    try process.start()
    let (started, listeningPort) = (process, port)
    try await eventually("\(kind) listens") {
      let isRunning = started.isRunning
      try #require(isRunning, "\(kind) did not start")
      return (try? HubConnection(port: listeningPort)) != nil
    }
  }

  deinit {
    if process.isRunning { kill(process.processIdentifier, SIGKILL) }
    process.waitForExit()
  }

  /// On the path, or where the repository keeps programs that tests need.
  static func program(_ name: String) -> URL? {
    let path = ProcessInfo.processInfo.environment["PATH"] ?? ""
    let folders = path.split(separator: ":").map(String.init) + ["/usr/sbin", repository + "/.build-tools/bin"]
    return folders.map { URL(fileURLWithPath: $0 + "/" + name) }
      .first { FileManager.default.isExecutableFile(atPath: $0.path) }
  }

  private static let repository = String(
    #filePath.prefix(upTo: #filePath.range(of: "/Tests/")?.lowerBound ?? #filePath.endIndex))

  /// The block that the page prints.
  private static func configuration(of kind: ProxyTests.Kind) throws -> String {
    let page = try String(contentsOfFile: repository + "/docs/operate/Security.md", encoding: .utf8)
    let start = try #require(page.range(of: "```\(kind.rawValue)\n"), "docs/operate/Security.md has no \(kind)")
    let end = try #require(page.range(of: "```", range: start.upperBound..<page.endIndex))
    return String(page[start.upperBound..<end.lowerBound])
  }
}
