import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

@Suite("A hub whose disk fails for a while", .processes)
struct HubStorageTests {
  @Test(
    "§10.1 writes are refused, reads go on, /readyz and one line of the log say so, and afterwards all is as before",
    .enabled(if: FaultyDisk.compiler != nil, "no C compiler, or a system that loads no library first"),
    .timeLimit(.minutes(30)), arguments: FaultyDisk.Fault.allCases)
  func failingDisk(fault: FaultyDisk.Fault) async throws {
    let folder = try TemporaryFolder()
    let disk = try FaultyDisk(in: folder)
    var moai = MoaiFlowProcess(folder)
    moai.environment.merge(disk.environment) { $1 }
    let log = folder.path + "/log"
    #expect(FileManager.default.createFile(atPath: log, contents: nil))
    let hub = try HubProcess(moai, errors: try #require(FileHandle(forWritingAtPath: log)))
    func increment(_ key: String) throws -> HubAddress.Answer {
      try hub(
        "POST", "state/n/ops", #"{"agent_id": "a", "ops": [{"op": "increment", "by": 1}]}"#,
        headers: ["Idempotency-Key": key])
    }
    func readiness() throws -> StateValue { try hub("GET", "/readyz").json() }
    try await eventually { try hub("GET", "/readyz").status == 200 }
    #expect(try increment("before").status < 300)
    #expect(try readiness()["status"] == "ready")

    try disk.fail(fault)
    var unknown: Set<String> = []
    for round in 1...3 {
      for number in 1...5 {
        let answer = try increment("during-\(number)")
        #expect(answer.status == 503, "\(answer)")
        if answer.code == "outcome_unknown" {
          unknown.insert("during-\(number)")
        } else {
          #expect(answer.code == fault.code, "\(answer)")
          #expect(!unknown.contains("during-\(number)"), "it may be stored, and is called refused in round \(round)")
        }
      }
      #expect(try hub("GET", "state/n").json()["value"] == 1)
      #expect(try hub("GET", "changes?limit=1").status == 200)
      #expect(try hub("GET", "state/n/history").json()["changes"]?.arrayValue?.count == 1)
    }
    #expect(unknown.isEmpty || fault == .flushError)
    #expect(try readiness()["status"] == "degraded")
    #expect(try readiness()["writes_fail"]?["code"]?.stringValue != nil)

    disk.mend()
    // Nobody writes, and the hub finds out.
    try await eventually { try readiness()["status"] == "ready" }
    #expect(try readiness()["writes_fail"] == nil)
    for number in 1...5 { #expect(try increment("during-\(number)").status < 300) }
    #expect(try hub("GET", "state/n").json()["value"] == 6)
    hub.stopAtOnce()
    let lines = try String(contentsOfFile: log, encoding: .utf8).split(separator: "\n")
    #expect(lines.filter { $0.contains("writes are failing") }.count <= (fault == .flushError ? 2 : 1), "\(lines)")
    #expect(lines.contains { $0.contains("writes are failing") && $0.contains("swarms.sqlite") }, "\(lines)")
    #expect(lines.filter { $0.contains("writes succeed again") }.count == 1, "\(lines)")
    try hub.start()
    #expect(try hub("GET", "state/n").json()["value"] == 6)
    #expect(hub.terminate() == 0)
    try moai("check").expectSuccess()
  }

  @Test(
    "a hub that dies while the outcome is unknown loses nothing that was acknowledged, and a retry counts once",
    .enabled(if: FaultyDisk.compiler != nil, "no C compiler, or a system that loads no library first"))
  func killedInDoubt() throws {
    let folder = try TemporaryFolder()
    let disk = try FaultyDisk(in: folder)
    var moai = MoaiFlowProcess(folder)
    moai.environment.merge(disk.environment) { $1 }
    let hub = try HubProcess(moai)
    func increment(_ key: String) throws -> HubAddress.Answer {
      try hub(
        "POST", "state/n/ops", #"{"agent_id": "a", "ops": [{"op": "increment", "by": 1}]}"#,
        headers: ["Idempotency-Key": key])
    }
    for number in 1...3 { #expect(try increment("\(number)").status < 300) }
    try disk.fail(.flushError)
    #expect(try increment("4").code == "outcome_unknown")
    hub.stopAtOnce()
    disk.mend()
    try hub.start()
    #expect(try increment("4").status < 300)
    #expect(try hub("GET", "state/n").json()["value"] == 4)
  }
}
