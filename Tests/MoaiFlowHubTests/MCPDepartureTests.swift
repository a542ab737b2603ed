import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// What becomes of an agent whose client has gone (rules §7.6, §7.7).
@Suite("agents whose clients leave", .processes) struct MCPDepartureTests {
  /// A server that goes on for as long as its input is open.
  private final class Server {
    let process = Process()
    private let input = Pipe.forChild()
    private let output = Pipe.forChild()

    /// - Parameter agent: nil: it gets a name of its own when its client first speaks.
    init(_ moai: MoaiFlowProcess, as agent: String?) throws {
      process.executableURL = try MoaiFlowProcess.program()
      process.arguments = ["mcp", "--idle-exit", "2s"] + (agent.map { ["--agent", $0] } ?? [])
      process.environment = ProcessInfo.processInfo.environment.merging(moai.environment) { $1 }
        .filter { $0.key != "MOAI_FLOW_AGENT" && !$0.key.hasPrefix("CLAUDE") }
      process.standardInput = input
      process.standardOutput = output
      process.standardError = FileHandle.nullDevice
      try process.start()
    }

    deinit {
      if process.isRunning { kill(process.processIdentifier, SIGKILL) }
      process.waitForExit()
    }

    func call(_ tool: String, _ arguments: String) throws -> StateValue {
      let line =
        #"{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "\#(tool)", "arguments": \#(arguments)}}"#
      try input.fileHandleForWriting.write(contentsOf: Data((line + "\n").utf8))
      var answer: [UInt8] = []
      while let byte = try output.fileHandleForReading.read(upToCount: 1)?.first, byte != 10 { answer.append(byte) }
      return try #require(
        try JSONParser().parse(answer)["result"]?["structuredContent"], "\(String(decoding: answer, as: UTF8.self))")
    }

    func closeInput() throws { try input.fileHandleForWriting.close() }
  }

  @Test("a client that speaks only after the hub has ended finds another one")
  func slowClient() async throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    let server = try Server(moai, as: nil)
    for isThere in [true, false] {
      try await eventually { FileManager.default.fileExists(atPath: moai.folder + "/hub.json") == isThere }
    }
    _ = try server.call("task_add", #"{"payload": "late"}"#)
    #expect(try server.call("task_claim", "{}")["tasks"]?.arrayValue?.first?["payload"] == "late")
  }

  @Test("a client that ends its server by a signal leaves neither the agent nor its lock behind")
  func ended() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    let ann = try Server(moai, as: "ann")
    _ = try ann.call("catch_up", "{}")
    let server = try Server(moai, as: nil)
    #expect(try server.call("agents_list", "{}")["agents"]?.arrayValue?.count == 2)
    kill(server.process.processIdentifier, SIGTERM)
    server.process.waitForExit()
    #expect(server.process.terminationReason == .exit && server.process.terminationStatus == 0)
    #expect(try ann.call("agents_list", "{}")["agents"]?.arrayValue?.map { $0["agent_id"] } == ["ann"])
    #expect(
      try FileManager.default.contentsOfDirectory(atPath: moai.folder + "/sessions/default") == ["ann.lock"])
  }

  @Test(
    "§7.7 an agent's task and files become free when its server is killed or ends, before its lease expires",
    arguments: [true, false])
  func gone(isKilled: Bool) throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    let ann = try Server(moai, as: "ann")
    let cat = try Server(moai, as: "cat")
    _ = try ann.call("task_add", #"{"payload": "report hours"}"#)
    #expect(try cat.call("task_claim", "{}")["tasks"]?.arrayValue?.count == 1)
    _ = try cat.call("reserve", #"{"files": ["report.py"]}"#)
    let empty = try ann.call("task_claim", "{}")
    #expect(empty["outlook"]?["detail"]?.stringValue?.contains("cat holds") == true, "\(empty)")
    if isKilled { kill(cat.process.processIdentifier, SIGKILL) } else { try cat.closeInput() }
    // A hub that a busy machine has paused starts its 20 s again. SilentHolderTests checks the exact time.
    let taken = try ann.call("task_claim", #"{"wait_ms": 50000}"#)
    #expect(taken["tasks"]?.arrayValue?.first?["payload"] == "report hours", "\(taken)")
    _ = try ann.call("reserve", #"{"files": ["report.py"]}"#)
  }
}
