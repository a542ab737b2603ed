import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

@Suite("the Swift client, and what stands before a hub", .processes)
struct ClientFrontTests {
  private static let json = "application/json"
  private static let hello = #"{"status": "ok", "id": "1"}"#
  private static let swarms = #"{"next": null, "swarms": [{"swarm": "default"}]}"#

  /// The default retry timeout is long, because other tests can keep all threads busy for a minute.
  private func client(_ url: String, patience: Duration = .seconds(300), token: String? = nil) throws -> HubClient {
    var options = HubClientOptions()
    options.patience = patience
    options.longestPause = .milliseconds(100)
    return try HubClient(url, token: token, options: options)
  }

  private func failure<Result>(_ work: () async throws -> Result) async -> SwarmError? {
    do { _ = try await work() } catch { return error as? SwarmError }
    return nil
  }

  @Test(
    "a redirect is not followed: the error names where it points, and what to configure",
    arguments: [301, 302, 307, 308])
  func redirects(status: Int) async throws {
    let front = try PlayedServer { request, _ in
      let target = request.split(separator: " ")[1]
      return PlayedServer.answer("\(status) Moved", ["Location": "https://hub.example\(target)"])
    }
    defer { withExtendedLifetime(front) {} }
    let hub = try client(front.url, token: "moai_secret")
    let member = try hub.swarm().join(as: "ann")
    for error in [
      await failure { try await hub.swarms() }, await failure { try await member.state.increment("n") },
      await failure { try await hub.revokeToken("0123456789abcdef") },
      await failure { try await hub.createToken(["role": "observer"]) },
      await failure {
        for try await _ in member.state.follow(since: .after(.cursor(Cursor(epoch: Epoch(1), revision: 0)))) {}
      },
      await failure { try await hub.backup(to: NSTemporaryDirectory() + "/\(UUID().uuidString)") },
    ] {
      let text = error?.description ?? "no error"
      #expect(text.contains("\(front.url) redirects to https://hub.example; use that"), "\(text)")
    }
    #expect(front.received.count == 6, "nothing is tried again")
  }

  @Test(
    "a proxy's own page is waited out as an absent hub is",
    arguments: [
      PlayedServer.answer("502 Bad Gateway", ["Server": "nginx"], body: "<html><title>502 Bad Gateway</title></html>"),
      PlayedServer.answer("502 Bad Gateway", type: ""),
      PlayedServer.answer("503 Service Unavailable", type: "text/plain", body: "no server"),
      PlayedServer.answer("504 Gateway Timeout", type: json, body: #"{"message": "timeout"}"#),
      PlayedServer.answer("503 Maintenance", ["Retry-After": "Thu, 01 Jan 2026 00:00:00 GMT"]),
      PlayedServer.answer("429 Too Many Requests", ["Retry-After": "0"]), .hangUp,
      // An answer that the hub did not get to the end of; without a length nothing else says so.
      .answer("HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n{\"swarms\": ["),
    ])
  func waited(page: PlayedServer.Part) async throws {
    let front = try PlayedServer { _, number in
      number < 3 ? page : PlayedServer.answer("200 OK", type: Self.json, body: Self.swarms)
    }
    defer { withExtendedLifetime(front) {} }
    #expect(try await client(front.url).swarms().count == 1)
    #expect(front.received.count == 4)
  }

  @Test("what a proxy says for longer than the client waits is told as an absent hub")
  func awayForGoodInRealTime() async throws {
    let front = try PlayedServer { _, _ in PlayedServer.answer("502 Bad Gateway", ["Server": "nginx"]) }
    defer { withExtendedLifetime(front) {} }
    let hub = try client(front.url, patience: .milliseconds(200))
    guard case .unreachable(let why)? = await failure({ try await hub.swarms() }) else {
      Issue.record("a read")
      return
    }
    #expect(why.contains("\(front.url) responded with 502 (nginx)"))
    let member = try hub.swarm().join(as: "ann")
    guard case .outcomeUnknown? = await failure({ try await member.state.increment("n") }) else {
      Issue.record("a write may have come through")
      return
    }
  }

  @Test("a question that nobody answers has no outcome that could be unknown")
  func unansweredQuestion() async throws {
    let front = try PlayedServer { _, _ in .hangUp }
    defer { withExtendedLifetime(front) {} }
    let hub = try client(front.url, patience: .zero)
    let member = try hub.swarm().join(as: "ann")
    guard case .unreachable? = await failure({ try await hub.swarms() }) else {
      Issue.record("a question")
      return
    }
    guard case .outcomeUnknown? = await failure({ try await member.state.increment("n") }) else {
      Issue.record("a write may have come through")
      return
    }
  }

  @Test(
    "a write that one attempt may have done is of unknown outcome, whatever the later ones met",
    arguments: [
      PlayedServer.answer("503 Busy", type: json, body: #"{"code": "engine_failed", "detail": "no server answers"}"#),
      PlayedServer.answer("503 Full", type: json, body: #"{"code": "disk_full", "detail": "no space is left"}"#),
      PlayedServer.answer("409 Full", type: json, body: #"{"code": "memory_full", "detail": "it holds too much"}"#),
      PlayedServer.answer("401 Who", type: json, body: #"{"code": "unauthorized", "detail": "no such token"}"#),
      PlayedServer.answer("404 Not Found"), nil,
    ])
  func doubtfulWrite(later: PlayedServer.Part?) async throws {
    // Nil: nobody is there any more.
    let first = try PlayedServer { _, number in number == 0 ? .hangUp : later ?? .hangUp }
    defer { withExtendedLifetime(first) {} }
    let hubs = later == nil ? "\(first.url),http://127.0.0.1:\(PlayedServer.freePort())" : first.url
    let member = try client(hubs, patience: .zero).swarm().join(as: "ann")
    let error = await failure { try await member.state.increment("n") }
    guard case .outcomeUnknown(let why)? = error else {
      Issue.record("\(String(describing: error))")
      return
    }
    #expect(why.contains("; after that: "), "\(why)")
  }

  @Test("whoever is cancelled while a hub has him wait is told so, and of a write that it may have been done")
  func cancelled() async throws {
    let silent = try PlayedServer { _, _ in .answer("") }
    defer { withExtendedLifetime(silent) {} }
    let ann = try client(silent.url).swarm().join(as: "ann")
    func error(_ work: @escaping @Sendable () async throws -> Void) async -> SwarmError? {
      let known = silent.received.count
      let waiting = Task { await failure(work) }
      do {
        try await eventually("the request arrives") { silent.received.count > known }
      } catch let timeout {
        Issue.record(timeout)
      }
      waiting.cancel()
      return await waiting.value
    }
    let long = Duration.seconds(600)
    #expect(await error { _ = try await ann.tasks.claim(waiting: long) } == .cancelled)
    #expect(await error { _ = try await ann.messages.receive(waiting: long) } == .cancelled)
    #expect(await error { _ = try await ann.state.read("n") } == .cancelled)
    #expect(await error { _ = try await ann.state.atLeast(.revision(9), within: long).read("n") } == .cancelled)
    let write = await error { try await ann.state.increment("n") }
    #expect(write == .outcomeUnknown("the calling task was cancelled before \(silent.url) had answered"))
  }

  @Test("a token that is not there any more when its revocation is repeated was revoked", arguments: [false, true])
  func repeatedRevocation(isLost: Bool) async throws {
    let absence = PlayedServer.answer(
      "404 Not Found", type: Self.json, body: #"{"code": "unknown_token", "detail": "there is no such token"}"#)
    let front = try PlayedServer { _, number in isLost && number == 0 ? .hangUp : absence }
    defer { withExtendedLifetime(front) {} }
    #expect(try await client(front.url).revokeToken("0123456789abcdef") == isLost)
  }

  @Test("a reader whose token has ended is not told that somebody revoked it: it may have expired")
  func endedToken() async throws {
    let end = "event: end\ndata: {\"reason\": \"revoked\"}\n\n"
    let front = try PlayedServer { request, _ in
      request.contains("text/event-stream")
        ? PlayedServer.answer("200 OK", type: "text/event-stream", body: end) : .hangUp
    }
    defer { withExtendedLifetime(front) {} }
    let changes = try client(front.url, patience: .zero).swarm().state
      .follow(since: .after(.cursor(Cursor(epoch: Epoch(1), revision: 0))))
    guard case .denied(let why)? = await failure({ for try await _ in changes {} }) else {
      Issue.record("the end of the stream")
      return
    }
    #expect(why.contains("revoked or has expired"))
  }

  @Test("whoever is told to come back later than the client waits tries once more when that is over")
  func awayForLongInRealTime() async throws {
    let front = try PlayedServer { _, _ in PlayedServer.answer("503 Maintenance", ["Retry-After": "60"]) }
    defer { withExtendedLifetime(front) {} }
    let start = ContinuousClock.now
    let text = await failure { try await client(front.url, patience: .milliseconds(300)).swarms() }?.description ?? ""
    #expect(text.contains("the client tried for 0.3 seconds") && ContinuousClock.now - start >= .milliseconds(300))
    #expect(front.received.count == 2)
  }

  /// A hub that says itself that it takes longer than the clients here wait.
  private func hopelessHub() throws -> PlayedServer {
    let problem = #"{"code": "engine_failed", "status": 503, "title": "", "detail": "the disk is full"}"#
    return try PlayedServer { _, _ in
      PlayedServer.answer(
        "503 Service Unavailable", ["Retry-After": "3600"], type: "application/problem+json", body: problem)
    }
  }

  @Test("hubs that all say themselves that they take longer than the client waits are asked once", arguments: 1...2)
  func hubsAwayForLong(count: Int) async throws {
    let hubs = try (0..<count).map { _ in try hopelessHub() }
    defer { withExtendedLifetime(hubs) {} }
    let client = try client(hubs.map(\.url).joined(separator: ","), patience: .seconds(30))
    let text = await failure { try await client.swarms() }?.description ?? ""
    #expect(text.contains("the disk is full") && hubs.allSatisfy { $0.calls == 1 }, "\(text)")
  }

  @Test("a hub that restarts is waited for, though another one says that it takes longer than the client waits")
  func oneHubAwayForLong() async throws {
    let restarting = try PlayedServer { _, number in
      number < 5
        ? PlayedServer.answer("502 Bad Gateway")
        : PlayedServer.answer("200 OK", type: Self.json, body: Self.swarms)
    }
    let other = try hopelessHub()
    defer { withExtendedLifetime((restarting, other)) {} }
    #expect(try await client("\(restarting.url),\(other.url)").swarms().count == 1)
    #expect(restarting.received.count >= 6 && other.calls == 1)
  }

  @Test("a line that dies in the middle of an answer is given up; a slow answer is read whole")
  func silentBody() async throws {
    let head = "HTTP/1.1 200 OK\r\nContent-Type: \(Self.json)\r\nContent-Length: "
    let body = Self.swarms + String(repeating: " ", count: 2_000)
    let front = try PlayedServer { _, number in
      let answer = "\(head)\(body.utf8.count)\r\n\r\n\(body)"
      return number == 0 ? .answer(String(answer.prefix(200))) : .slow(answer, pieces: 60)
    }
    defer { withExtendedLifetime(front) {} }
    var options = HubClientOptions()
    // Less than the second answer takes. On a busy machine it may seem to be silent, too, and is asked for again.
    options.timeout = .seconds(2)
    options.patience = .seconds(120)
    #expect(try await HubClient(front.url, options: options).swarms().count == 1)
    #expect(front.received.count >= 2)
  }

  @Test("a pause is as long as a date says, by the clock of who says it")
  func dates() async throws {
    let front = try PlayedServer { _, number in
      guard number == 0 else { return PlayedServer.answer("200 OK", type: Self.json, body: Self.swarms) }
      return PlayedServer.answer(
        "503 Maintenance", ["Date": "Fri, 18 Dec 2020 10:00:00 GMT", "Retry-After": "Fri, 18 Dec 2020 10:00:01 GMT"])
    }
    defer { withExtendedLifetime(front) {} }
    let start = ContinuousClock.now
    #expect(try await client(front.url).swarms().count == 1)
    #expect(ContinuousClock.now - start >= .seconds(1))
  }

  @Test("a page that is no hub's is an error at once, which names what answers, and where")
  func strangers() async throws {
    for (page, name) in [
      (
        PlayedServer.answer("200 OK", body: "<html><head><TITLE>\n Sign in\n</TITLE></head></html>"),
        #"200 with text/html, "Sign in""#
      ),
      (PlayedServer.answer("200 OK", type: ""), "200 with no content type"),
      (
        PlayedServer.answer("404 Not Found", type: Self.json, body: #"{"error": "no such app"}"#),
        "404 with application/json"
      ),
      (PlayedServer.answer("403 Forbidden", ["Server": "gate"]), "403 (gate) with text/html"),
      (PlayedServer.answer("511 Network Authentication Required"), "511 with text/html"),
    ] {
      let front = try PlayedServer { _, _ in page }
      defer { withExtendedLifetime(front) {} }
      let hub = try client(front.url)
      let member = try hub.swarm().join(as: "ann")
      let cursor = ChangesStart.after(.cursor(Cursor(epoch: Epoch(1), revision: 0)))
      for error in [
        await failure { try await hub.swarms() }, await failure { try await member.state.increment("n") },
        await failure { for try await _ in member.state.follow(since: cursor) {} },
      ] {
        let text = error?.description ?? "no error"
        #expect(text.contains("the server at \(front.url) is not a hub: it returned \(name)"), "\(text)")
      }
      #expect(front.received.count == 3)
    }
  }

  @Test("§5.6 replicas are listed to the last page")
  func replicas() async throws {
    let front = try PlayedServer { _, number in
      let next = number == 0 ? #""00000000000000aa""# : "null"
      return PlayedServer.answer("200 OK", type: Self.json, body: #"{"replicas": [], "next": \#(next), "revision": 1}"#)
    }
    defer { withExtendedLifetime(front) {} }
    #expect(try await client(front.url).swarm().replicas().isEmpty)
    #expect(front.received.last?.contains("after=00000000000000aa") == true)
  }

  @Test("another service's JSON is no answer, also where the client needs nothing from it")
  func foreignJSON() async throws {
    let front = try PlayedServer { _, _ in
      PlayedServer.answer("200 OK", ["Server": "other"], type: Self.json, body: #"{"status": "ok"}"#)
    }
    defer { withExtendedLifetime(front) {} }
    let hub = try client(front.url)
    let ann = try hub.swarm().join(as: "ann")
    for error in [
      await failure { try await hub.swarms() }, await failure { try await hub.deleteSwarm(.default) },
      await failure { try await hub.revokeToken("0123456789abcdef") },
      await failure { try await hub.createToken(["role": "observer"]) },
      await failure { try await ann.presence.unregister() },
    ] {
      let text = error?.description ?? "no error"
      #expect(
        text.contains("the server at \(front.url) is not a hub: it returned 200 (other) with application/json"),
        "\(text)")
    }
    #expect(front.received.count == 5)
  }

  @Test("an answer of other fields than a hub's names who gave it")
  func foreignFields() async throws {
    let front = try PlayedServer { _, _ in
      PlayedServer.answer("200 OK", type: Self.json, body: #"{"swarms": [{"name": "bees"}], "next": null}"#)
    }
    defer { withExtendedLifetime(front) {} }
    let text = await failure { try await client(front.url).swarms() }?.description ?? "no error"
    #expect(text.contains("the response from \(front.url) cannot be read: "), "\(text)")
  }

  @Test("of several hubs the next one is asked where the first is away, also for what is asked for once only")
  func severalHubs() async throws {
    let front = try PlayedServer { request, _ in
      request.hasPrefix("POST /v1/backup")
        ? PlayedServer.answer("200 OK", type: "application/vnd.sqlite3", body: "copy")
        : PlayedServer.answer("200 OK", type: Self.json, body: #"{"token": "moai_secret"}"#)
    }
    defer { withExtendedLifetime(front) {} }
    let away = "http://127.0.0.1:\(PlayedServer.freePort())"
    let folder = try TemporaryFolder()
    #expect(try await client("\(away),\(front.url)").createToken(["role": "observer"])["token"] == "moai_secret")
    #expect(try await client("\(away),\(front.url)").backup(to: folder.path + "/b.sqlite") == 4)
    // On a busy machine, the client also probes the hub's health.
    #expect(front.received.count { $0.hasPrefix("POST ") } == 2)
    let nobody = "\(away),http://127.0.0.1:\(PlayedServer.freePort())"
    for error in [
      await failure { try await client(nobody).createToken(["role": "observer"]) },
      await failure { try await client(nobody).backup(to: folder.path + "/c.sqlite") },
    ] {
      guard case .unreachable? = error else {
        Issue.record("\(String(describing: error))")
        continue
      }
    }
  }

  @Test("of several hubs the next one is asked at once, whenever the first wants to be asked again")
  func nextHub() async throws {
    let problem = #"{"status": 503, "code": "engine_failed", "detail": "no server answers"}"#
    for answer in [
      PlayedServer.answer("503 Service Unavailable", ["Retry-After": "5"], type: Self.json, body: problem),
      PlayedServer.answer("503 Maintenance", ["Retry-After": "60"]),
    ] {
      let first = try PlayedServer { _, _ in answer }
      let second = try PlayedServer { _, _ in PlayedServer.answer("200 OK", type: Self.json, body: Self.swarms) }
      defer { withExtendedLifetime((first, second)) {} }
      #expect(try await client("\(first.url),\(second.url)", patience: .zero).swarms().count == 1)
      // On a busy machine, the client also probes the hub's health.
      #expect(first.received.count { $0.contains("/v1/swarms") } == 1)
    }
  }

  @Test("of two backups under one name at the same time one is there, whole")
  func backupsAtOnce() async throws {
    let front = try PlayedServer { _, number in
      let copy = String(repeating: "\(number)", count: 10_000)
      return .slow(
        "HTTP/1.1 200 OK\r\nContent-Type: application/vnd.sqlite3\r\nContent-Length: 10000\r\n\r\n\(copy)", pieces: 10)
    }
    defer { withExtendedLifetime(front) {} }
    let folder = try TemporaryFolder()
    let hub = try client(front.url)
    await withTaskGroup(of: Void.self) { group in
      for _ in 0..<2 { group.addTask { _ = try? await hub.backup(to: folder.path + "/b.sqlite") } }
    }
    let copy = try folder.bytes("b.sqlite")
    #expect(copy.count == 10_000 && Set(copy).count == 1)
    #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path) == ["b.sqlite"])
  }

  @Test("a token is sent as it was made, however it was saved; what is none is refused at once, and shown to nobody")
  func tokens() async throws {
    let front = try PlayedServer { _, _ in PlayedServer.answer("200 OK", type: Self.json, body: Self.swarms) }
    defer { withExtendedLifetime(front) {} }
    for token in ["moai_secret", "moai_secret\r\n", "\u{FEFF}moai_secret\r"] {
      #expect(try await client(front.url, token: token).swarms().count == 1)
      #expect(front.received.last?.contains("\r\nAuthorization: Bearer moai_secret\r\n") == true)
    }
    for token in ["moai secret", "moai_secret\r\nX-Other: 1", "moai_sécret"] {
      let text = await failure { try client(front.url, token: token) }?.description ?? "no error"
      #expect(text.hasPrefix("/token: ") && !text.contains("cret"), "\(text)")
    }
  }

  @Test("an address is used whole, its path too, and what cannot be part of one is refused")
  func addresses() async throws {
    let front = try PlayedServer { _, _ in PlayedServer.answer("200 OK", type: Self.json, body: Self.swarms) }
    defer { withExtendedLifetime(front) {} }
    for (path, asked) in [("/team/hub", "/team/hub"), ("/team/hub//", "/team/hub"), ("/", ""), (" \n", "")] {
      #expect(try await client(front.url + path).swarms().count == 1)
      #expect(front.received.last?.hasPrefix("GET \(asked)/v1/swarms?") == true, "\(path)")
    }
    for url in ["\(front.url)/?token=x", "\(front.url)/#top", "ftp://127.0.0.1", "127.0.0.1:8420"] {
      #expect(await failure { try client(url) } != nil, "\(url)")
    }
  }

  @Test("a connection that the hub has closed while nobody used it costs nothing, also where nothing may be sent twice")
  func idleConnectionsInRealTime() async throws {
    let folder = try TemporaryFolder()
    let hub = try HubProcess(MoaiFlowProcess(folder), ["--idle-timeout-ms", "150"])
    let token = try #require(try hub.moai("token", "create", "--role", "admin").lines.first)
    try await eventually { try hub("GET", "state").status != 200 }
    // No patience at all: whatever fails is seen.
    let client = try client(hub.url, patience: .zero, token: token)
    let ann = try client.swarm().join(as: "ann")
    for round in 1...8 {
      #expect(try await ann.state.increment("n").revision == Revision(round))
      let made = try await client.createToken(["role": "observer"])
      // The hub closes an unused probe after the same idle timeout as the client's connection. A probe opened before the
      // last request ends just before that connection does, so the next request races with the close. A probe opened
      // afterwards ends just after it.
      let early = try HubConnection(port: hub.port)
      #expect(try await client.revokeToken(made["id"]?.stringValue ?? ""))
      let late = try HubConnection(port: hub.port)
      let probe = round.isMultiple(of: 2) ? early : late
      _ = try probe.readToEnd()
    }
    #expect(try await client.swarm().state.read("n")?.value == 8)
  }

  @Test("a write returns the key as it left it, over a hub as in an embedded swarm, whatever others write")
  func written() async throws {
    let hub = try HubProcess()
    let swarm = try client(hub.url).swarm()
    let values = try await withThrowingTaskGroup(of: [Int64].self) { group in
      for number in 0..<6 {
        group.addTask {
          let agent = try swarm.join(as: "agent-\(number)")
          var seen: [Int64] = []
          for _ in 0..<30 { seen.append(try await agent.state.apply(.increment(1), to: "n").value?.intValue ?? 0) }
          return seen
        }
      }
      return try await group.reduce(into: []) { $0 += $1 }
    }
    #expect(Set(values) == Set(1...180))
    let ann = try swarm.join(as: "ann")
    let null = try await ann.state.apply(WriteRequest(try StateKey("r"), .value(.null)))
    #expect(null.value == .null && null.result.isCreation)
    let nothing = try await ann.state.apply(.remove(1), to: "none")
    #expect(nothing.reading == nil && !nothing.result.changed && nothing.result.revision == 0)
    #expect(try await ann.state.apply(WriteRequest(try StateKey("r"), .delete)).reading == nil)
    let entry = try await ann.memory.store("mine", as: "k", in: "notes")
    let head = try await swarm.status().revision
    #expect(entry?.value == "mine" && entry?.record?.revision == head)
  }
}

extension PlayedServer {
  /// The number of requests, not counting the probes that a client sends while a busy machine delays a response.
  fileprivate var calls: Int { received.count { !$0.contains("/readyz") } }
}
