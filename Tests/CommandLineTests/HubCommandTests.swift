import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

@Suite("the command line on a hub", .processes, .serialized)
struct HubCommandTests {
  let folder: TemporaryFolder
  let moai: MoaiFlowProcess
  let hub: HubProcess

  init() throws {
    folder = try TemporaryFolder()
    moai = MoaiFlowProcess(folder)
    hub = try HubProcess(moai)
  }

  /// The same program with nothing but the hub named.
  private var remote: MoaiFlowProcess {
    var remote = moai
    remote.environment["MOAI_FLOW_DATA"] = nil
    remote.environment["MOAI_FLOW_HUB"] = "http://127.0.0.1:\(hub.port)"
    return remote
  }

  @Test("a hub made for a test keeps its folder while it runs, and leaves nothing behind")
  func nothingLeft() throws {
    var hub: HubProcess? = try HubProcess()
    let folder = try #require(hub?.moai.folder)
    #expect(FileManager.default.fileExists(atPath: folder))
    hub = nil
    #expect(!FileManager.default.fileExists(atPath: folder))
  }

  @Test("state and memory, written and read through a hub, look as they do in a folder")
  func state() throws {
    try remote("state", "incr", "c", "3").expectSuccess("3\n")
    try remote("state", "add", "s", "1", "--agent", "bob").expectSuccess("[1]\n")
    try remote("state", "put", "m", "f", #"{"x": 1}"#).expectSuccess("{\"f\": {\"x\": 1}}\n")
    try remote("state", "set", "r", "2", "--if-revision", "1").expectFailure(1, "condition failed")
    try remote("state", "incr", "r", "--hub", "http://127.0.0.1:\(hub.port)").expectSuccess("1\n")
    try remote("state", "get", "none").expectFailure(1, "none: there is no such key")
    try remote("state", "get", "c", "--at-least", "999", "--wait-ms", "20").expectFailure(1, "not reached")
    try remote("memory", "store", "notes", "a", "1").expectSuccess("")
    try remote("memory", "retrieve", "notes", "a").expectSuccess("1\n")
    try remote("state", "rewind", "--agent", "bob", "--since", "0").expectSuccess()
    // A folder whose hub lives is read and written through that hub.
    try moai("state", "incr", "c", "4").expectSuccess("7\n")
    let reads = [
      ["state", "list", "--values", "--json"], ["state", "history", "c"], ["state", "explain", "m", "--json"],
      ["state", "changes", "--json"], ["swarms", "show", "default"], ["swarms", "list"], ["log"],
      ["memory", "list", "notes"],
    ]
    let answers = try reads.map { try remote.run($0) }
    for answer in answers { #expect(answer.status == 0 && !answer.output.isEmpty, "\(answer)") }
    #expect(hub.terminate() == 0)
    for (read, answer) in zip(reads, answers) where read.first != "swarms" {
      #expect(try moai.run(read).output == answer.output, "\(read)")
    }
  }

  @Test("swarms, log, backup and tokens through a hub")
  func operations() async throws {
    try remote("swarms", "create", "lab").expectSuccess()
    try remote("swarms", "create", "lab").expectFailure(1, "already exists")
    try remote("swarms", "settings", "lab", try folder.file("s.json", Array(#"{"policies": []}"#.utf8))).expectSuccess()
    try remote("swarms", "delete", "lab", "--yes").expectSuccess()
    try remote("state", "get", "c", "--swarm", "lab").expectFailure(1, "no swarm \"lab\"")
    let follow = try remote.start(["log", "--follow", "--limit", "2"])
    try remote("state", "incr", "c").expectSuccess("1\n")
    #expect(try follow.nextLine().contains("c: +1"))
    try remote("state", "incr", "c").expectSuccess("2\n")
    #expect(try follow.nextLine().hasSuffix("c: +1\tapplied"))
    #expect(follow.waitForEnd() == 0)
    let file = folder.path + "/copy.sqlite"
    try remote("backup", file).expectSuccess("")
    try remote("backup", file).expectFailure(2, "already exists")
    var restored = moai
    restored.environment["MOAI_FLOW_DATA"] = folder.path + "/restored"
    try restored("restore", file).expectSuccess()
    try restored("state", "get", "c").expectSuccess("2\n")
    try remote("token", "create", "--role", "admin").expectFailure(3, "create the first one with")
    let admin = try #require(try moai("token", "create", "--role", "admin").lines.first)
    try await eventually { try hub("GET", "state").status != 200 }
    try remote("state", "get", "c").expectFailure(1, "needs a token")
    var known = remote
    // As it comes out of a file that Windows has saved.
    known.environment["MOAI_FLOW_TOKEN"] = admin + "\r"
    try known("state", "get", "c").expectSuccess("2\n")
    let agent = try #require(try known("token", "create", "--role", "agent", "--as", "w-*").lines.first)
    try remote("state", "incr", "c", "--agent", "w-1", "--token", agent).expectSuccess("3\n")
    for moai in [remote, moai] {
      try moai("state", "get", "c", "--token", "a b").expectFailure(2, "/token: contains invalid characters")
    }
    try remote("state", "incr", "c", "--token", agent).expectFailure(
      1, "the token is for w-*, and may not act as alice")
    try remote("log", "--token", agent).expectFailure(1, "may not do this")
    #expect(try known("token", "list").lines.count == 2)
    // A file that only the environment names is another hub's.
    known.environment["MOAI_FLOW_AUTH"] = folder.path + "/other.json"
    #expect(try known("token", "list", "--hub", hub.url).lines.count == 2)
    known.environment["MOAI_FLOW_AUTH"] = nil
    let id = try #require(agent.split(separator: "_").dropFirst().first)
    try known("token", "revoke", "\(id)").expectSuccess("revoked \(id)\n")
    try known("token", "revoke", "\(id)").expectFailure(1, "there is no token")
    try moai("check").expectSuccess()
  }

  @Test("a hub that keeps no swarms in its folder is found there by writers, too; while it is away, none begin there")
  func swarmsElsewhere() throws {
    let other = MoaiFlowProcess(try TemporaryFolder())
    try FileManager.default.createDirectory(atPath: other.folder, withIntermediateDirectories: false)
    try noteServers(in: other)
    let id = try #require(try hub("GET", "/healthz").json()["id"]?.stringValue)
    let address = #"{"url": "\#(hub.url)", "id": "\#(id)"}"#
    try Data(address.utf8).write(to: URL(fileURLWithPath: other.folder + "/hub.json"))
    try other("state", "incr", "n").expectSuccess("1\n")
    for words in [["agents", "register", "bob"], ["tasks", "add", "x"], ["reserve", "a.swift"], ["token", "list"]] {
      try other.run(words).expectSuccess()
    }
    #expect(hub.terminate() == 0)
    for words in [["state", "incr", "n"], ["swarms", "create", "lab"], ["state", "get", "n"]] {
      try other.run(words).expectFailure(2, "are stored on NATS servers")
    }
    #expect(try FileManager.default.contentsOfDirectory(atPath: other.folder).sorted() == ["hub.json", "servers.json"])
    try moai("state", "get", "n").expectSuccess("1\n")
  }

  /// As a hub does that keeps its swarms on servers.
  private func noteServers(in moai: MoaiFlowProcess) throws {
    try Data(#"{"servers": "nats://a:4222"}"#.utf8).write(to: URL(fileURLWithPath: moai.folder + "/servers.json"))
  }

  @Test(
    "where servers keep the swarms, nobody goes on with those that the folder had, until somebody names that engine")
  func swarmsFromBefore() throws {
    try moai("state", "incr", "n").expectSuccess()
    #expect(hub.terminate() == 0)
    try noteServers(in: moai)
    let advice = "start the folder's hub ('moai-flow serve --data \(moai.folder) --engine nats://a:4222')"
    for words in [["state", "incr", "n"], ["state", "get", "n"], ["check"], ["open", "--print"]] {
      try moai.run(words).expectFailure(2, "are stored on NATS servers; \(advice)")
    }
    try moai.run(["move", "--from", moai.folder, "--to", moai.folder + "-moved"])
      .expectFailure(2, "are stored on NATS servers; move them with --from nats://a:4222")
    let place = try moai("where")
    #expect(
      place.status == 1 && place.lines.contains("swarms\ton servers")
        && place.errors.contains("start the folder's hub"),
      "\(place)")
    let refused = try moai("serve", "--port", "0")
    #expect(refused.status == 2 && refused.errors.contains(advice), "\(refused)")
    let again = try HubProcess(moai, ["--engine", "sqlite"])
    #expect(again.terminate() == 0)
    try moai("state", "get", "n").expectSuccess("1\n")
  }

  @Test("a hub that was killed leaves its address behind: the folder is used, and never another hub at that address")
  func stale() throws {
    try remote("state", "incr", "c").expectSuccess("1\n")
    let file = try folder.bytes("data/hub.json")
    #expect(hub.terminate() == 0)
    #expect(throws: (any Error).self) { try folder.bytes("data/hub.json") }
    // As it is after SIGKILL, and with another folder's hub at that address.
    let other = MoaiFlowProcess(try TemporaryFolder())
    let running = try other.start(["serve", "--port", "\(hub.port)"])
    #expect(try running.nextLine() == "listening on http://127.0.0.1:\(hub.port)")
    try Data(file).write(to: URL(fileURLWithPath: moai.folder + "/hub.json"))
    try moai("state", "incr", "c").expectSuccess("2\n")
    try other("state", "get", "c").expectFailure(1, "no such key")
    running.process.terminate()
    #expect(running.waitForEnd() == 0)
    try moai("state", "get", "c").expectSuccess("2\n")
  }

  @Test("commands on a copy of the folder of a hub that runs change the copy, though the hub's address came with it")
  func copied() throws {
    try moai("state", "incr", "c").expectSuccess("1\n")
    let copy = MoaiFlowProcess(try TemporaryFolder())
    try FileManager.default.copyItem(atPath: moai.folder, toPath: copy.folder)
    try copy("state", "incr", "c", "10").expectSuccess("11\n")
    try moai("state", "get", "c").expectSuccess("1\n")
    try copy("state", "get", "c").expectSuccess("11\n")
  }

  @Test("what finds the folder in the hands of a hub that is just starting asks that hub")
  func starting() async throws {
    #expect(hub.terminate() == 0)
    let store = try await SQLiteStore(folder: moai.folder)
    let type = "application/json"
    let other = try PlayedServer { request, number in
      if number == 0 { return PlayedServer.answer("503 Service Unavailable") }
      if request.hasPrefix("GET /healthz") { return PlayedServer.answer("200 OK", type: type, body: #"{"id": "1"}"#) }
      return PlayedServer.answer("200 OK", type: type, body: #"{"tasks": [], "messages": []}"#)
    }
    let address = #"{"url": "\#(other.url)", "id": "1"}"#
    try Data(address.utf8).write(to: URL(fileURLWithPath: moai.folder + "/hub.json"))
    try moai("tasks", "claim").expectFailure(1, "nothing to claim")
    #expect(other.received.contains { $0.contains("/tasks/claim") })
    try await store.close()
  }

  @Test("of a hub on servers the backup is the hub's, and not what its folder held before")
  func backupOfServers() throws {
    try moai("state", "incr", "c").expectSuccess("1\n")
    let status = try hub("GET", "/v1/swarms/default")
    let epoch = try #require(try status.json()["epoch"]?.stringValue)
    let moved = status.body.replacing(epoch, with: "00000000000000aa")
    #expect(hub.terminate() == 0)
    let type = "application/json"
    let other = try PlayedServer { request, _ in
      if request.hasPrefix("POST /v1/backup") {
        return PlayedServer.answer("200 OK", type: "application/vnd.sqlite3", body: "from the servers")
      }
      let isList = request.hasPrefix("GET /v1/swarms?")
      let answer =
        request.hasPrefix("GET /healthz") ? #"{"id": "1"}"# : isList ? #"{"swarms": [{"swarm": "default"}]}"# : moved
      return PlayedServer.answer("200 OK", type: type, body: answer)
    }
    let address = #"{"url": "\#(other.url)", "id": "1"}"#
    try Data(address.utf8).write(to: URL(fileURLWithPath: moai.folder + "/hub.json"))
    try moai("backup", folder.path + "/copy.sqlite").expectSuccess("")
    #expect(try folder.bytes("copy.sqlite") == Array("from the servers".utf8))
  }
}
