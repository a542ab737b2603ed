import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

@Suite("moai-flow replicas send", .processes)
struct ReplicasSendTests {
  private static let released = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
    .appending(path: "Released").path
  private static let samples = ((try? FileManager.default.contentsOfDirectory(atPath: released)) ?? [])
    .filter { FileManager.default.fileExists(atPath: "\(released)/\($0)/replica") }.sorted()

  let folder: TemporaryFolder
  let moai: MoaiFlowProcess
  let replica: String

  init() throws {
    folder = try TemporaryFolder()
    moai = MoaiFlowProcess(folder)
    replica = folder.path + "/replica"
  }

  /// Copies a sample. Its replica has two unsent writes, and one that the swarm `research` has refused.
  private func copy(sample: String) throws {
    try FileManager.default.copyItem(atPath: "\(Self.released)/\(sample)/replica", toPath: replica)
    try FileManager.default.copyItem(atPath: "\(Self.released)/\(sample)/swarm-data", toPath: moai.folder)
    chmod(moai.folder + "/tokens.json", 0o600)
  }

  private func files(in path: String) throws -> [String: Data] {
    var files: [String: Data] = [:]
    for name in try FileManager.default.contentsOfDirectory(atPath: path) {
      files[name] = try Data(contentsOf: URL(filePath: "\(path)/\(name)"))
    }
    return files
  }

  /// Alice's replica, which has never met a swarm and has incremented `c` so many times.
  private func counting(_ count: Int) throws -> ScriptedReplica {
    var alice = ScriptedReplica(try AgentID("alice"), id: ReplicaID(0xAB))
    let write = KeyWrite(key: try StateKey("c"), content: .operations([.increment(1)]))
    for _ in 0..<count { alice.write([write], at: Timestamp(milliseconds: 1_700_000_000_000)) }
    return alice
  }

  private func store(_ records: [StoredRecord], in path: String) async throws {
    let store = try await SQLiteReplicaStore(folder: path)
    try await store.commit(records)
    try await store.close()
  }

  @Test("§5.6 a released folder and its copy send each write once, after the replica was closed", arguments: samples)
  func closedSample(sample: String) throws {
    try copy(sample: sample)
    let before = try files(in: replica)
    let listed = try moai("replicas", "refused", "--swarm", "research", "--json").json()["refused"]?.arrayValue ?? []
    let kept = try #require(listed.first { $0["code"] == "type_mismatch" && $0["state_key"] == "typed" })
    let id = try #require(kept["delta"]?["replica"]?.stringValue)
    try moai("replicas", "close", id, "--swarm", "research").expectSuccess()
    try FileManager.default.copyItem(atPath: replica, toPath: replica + "-copy")
    for (path, sent) in [(replica, 2), (replica + "-copy", 0)] as [(String, Int64)] {
      let answer = try moai("replicas", "send", path, "--swarm", "research", "--json")
      let report = try JSONParser().parse(answer.output)
      #expect(answer.status == 1 && answer.errors.contains("the swarm refused 1 write"), "\(answer.errors)")
      #expect(report["sent"] == .int(sent) && report["agent_id"] == "cid" && report["swarm"] == "research")
      #expect(report["refused"] == [kept] && report["doubtful"] == [] && report["unsent"] == [])
    }
    try moai("state", "get", "budget", "--swarm", "research").expectSuccess("5\n")
    let lines = try moai("replicas", "send", replica, "--swarm", "research").lines.map { try JSONParser().parse($0) }
    #expect(lines.map { $0["status"] } == ["refused"] && lines.first?["delta"] == kept["delta"])
    let number = try #require(kept["delta"]?["n"]?.intValue)
    try moai("replicas", "resolve", id, "\(number)", "--swarm", "research").expectSuccess()
    let last = try moai("replicas", "send", replica, "--swarm", "research")
    #expect(last.status == 0 && last.output == "" && last.errors == "sent 0 writes of cid to swarm research\n")
    #expect(try files(in: replica) == before)
  }

  @Test("§5.6 a run that is killed halfway is finished by the next, through a hub")
  func killed() async throws {
    try await store(try counting(3_000).records, in: replica)
    let hub = try HubProcess(moai)
    #expect(try hub("DELETE", "replicas/00000000000000ab?agent_id=alice&even_if_unknown=true").status == 200)
    let running = try moai.start("replicas", "send", replica)
    while running.process.isRunning, try hub("GET", "state/c").status == 404 { await Task.yield() }
    if running.process.isRunning { kill(running.process.processIdentifier, SIGKILL) }
    _ = running.waitForEnd()
    let answer = try moai("replicas", "send", replica, "--hub", hub.url)
    #expect(answer.status == 0, "\(answer.errors)")
    #expect(try hub("GET", "state/c").json()["value"] == 3_000)
  }

  @Test("§5.6 the doubtful writes of a restored folder are printed, and not sent")
  func doubtful() async throws {
    try moai("state", "incr", "other").expectSuccess()
    let old = try counting(1)
    try await store(old.records, in: replica + "-old")
    try await store(try counting(300).records, in: replica)
    #expect(try moai("replicas", "send", replica).status == 0)
    let answer = try moai("replicas", "send", replica + "-old")
    #expect(answer.status == 1)
    #expect(try JSONParser().parse(answer.output) == ["status": "doubtful", "delta": old.deltas[0].json])
    try moai("state", "get", "c").expectSuccess("300\n")
  }

  @Test("§5.6 a folder in use is refused, and a crashed replica's write-ahead log is read")
  func inUseAndCrashed() async throws {
    try moai("state", "incr", "other").expectSuccess()
    let store = try await SQLiteReplicaStore(folder: replica)
    try await store.commit(try counting(2).records)
    try moai("replicas", "send", replica).expectFailure(3, "process \(getpid())")
    let crashed = replica + "-crashed"
    try FileManager.default.copyItem(atPath: replica, toPath: crashed)
    try await store.close()
    let before = try files(in: crashed)
    #expect(before["replica.sqlite-wal"]?.isEmpty == false)
    #expect(try moai("replicas", "send", crashed).status == 0)
    try moai("state", "get", "c").expectSuccess("2\n")
    #expect(try files(in: crashed) == before)
  }

  @Test("a folder that is no replica, is damaged or is a copy's store is refused, and is not changed or created")
  func wrongFolders() async throws {
    try moai("state", "incr", "other").expectSuccess()
    func expectRefusal(of path: String, _ status: Int32, _ text: String) throws {
      let before = try? files(in: path)
      try moai("replicas", "send", path).expectFailure(status, text)
      #expect((try? files(in: path)) == before)
    }
    try expectRefusal(of: replica, 2, "holds no replica")
    try FileManager.default.createDirectory(atPath: replica, withIntermediateDirectories: false)
    try expectRefusal(of: replica, 2, "holds no replica")
    try Data("not a database, but long enough to look like one".utf8).write(
      to: URL(filePath: replica + "/replica.sqlite"))
    try expectRefusal(of: replica, 3, "restore the folder")
    try await store(Array(try counting(2).records.dropLast()), in: replica + "-short")
    try expectRefusal(of: replica + "-short", 3, "writes are missing")
    try FileManager.default.copyItem(atPath: Self.released + "/copy-stores/swift/notes", toPath: replica + "-copy")
    try expectRefusal(of: replica + "-copy", 2, "is the store of a copy")
  }

  @Test("a folder of another swarm or agent is refused, unless --swarm confirms the swarm")
  func anotherSwarm() throws {
    try FileManager.default.copyItem(atPath: Self.released + "/0.2.0/replica", toPath: replica)
    try moai("state", "incr", "other").expectSuccess()
    try moai("replicas", "send", replica, "--agent", "bob").expectFailure(2, "belongs to the agent cid")
    try moai("replicas", "send", replica, "--swarm", "research").expectFailure(1, "research")
    try moai("swarms", "create", "research").expectSuccess()
    try moai("replicas", "send", replica).expectFailure(2, "the swarm default does not know the replica")
    try moai("replicas", "list").expectSuccess("")
    _ = try moai("replicas", "send", replica, "--swarm", "research")
    #expect(try moai("state", "get", "letters", "--swarm", "research").output.contains("unsent"))
  }
}
