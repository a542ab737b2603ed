import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

@Suite("doctor", .processes) struct DoctorCommandTests {
  private let folder: SetupFolder

  init() throws {
    folder = try SetupFolder(programs: ["claude"])
    try folder.write("../home/.claude.json", #"{"projects": {"/": {"hasTrustDialogAccepted": true}}}"#)
  }

  /// What is wrong, by `doctor --json`, a line each.
  private func problems(_ moai: MoaiFlowProcess? = nil) throws -> [String] {
    let answer = try (moai ?? folder.moai)("doctor", "--json")
    let json = try answer.json()
    let wrong = (json["findings"]?.arrayValue ?? []).filter { $0["ok"] == false }
    #expect(answer.status == (wrong.isEmpty ? 0 : 1))
    #expect(json["ok"] == .bool(wrong.isEmpty))
    return wrong.map { [$0["subject"], $0["text"], $0["step"]].map { $0?.stringValue ?? "" }.joined(separator: "; ") }
  }

  @Test("before init there is no swarm, after it all is well")
  func freshInRealTime() throws {
    #expect(try problems().first?.contains("run 'moai-flow init'") == true)
    try folder.moai("init", "--yes").expectSuccess()
    #expect(try problems().isEmpty)
    #expect(try folder.moai("doctor").lines.allSatisfy { $0.hasPrefix("ok ") })
    try folder.moai("state", "incr", "n", "--project", folder.path, "--agent", "ann").expectSuccess()
    #expect(try problems().isEmpty)
  }

  @Test("an entry that is missing, broken, changed, of another swarm, or of a program that is not there")
  func entriesInRealTime() throws {
    try folder.moai("init", "--yes").expectSuccess()
    let entry = try folder.text(".mcp.json")
    func problem(_ old: String, _ new: String) throws -> String {
      try folder.write(".mcp.json", entry.replacing(old, with: new))
      let problems = try problems()
      #expect(problems.count == 1, "\(problems)")
      return problems.first ?? ""
    }
    #expect(try problem("\"swarm\"", "\"bees\"").contains("lacks mcpServers.swarm"))
    #expect(try problem("{\n", "").contains("is not JSON"))
    #expect(try problem("\"moai-flow\"", "\"/gone/moai-flow\"").contains("/gone/moai-flow, which cannot be run"))
    #expect(try problem("\"mcp\"", "\"mcp\", \"--think\", \"1h\"").contains("has a modified version"))
    try FileManager.default.createDirectory(
      atPath: folder.home + "/other/.moai-flow", withIntermediateDirectories: true)
    #expect(
      try problem("\"mcp\"", "\"mcp\", \"--project\", \"\(folder.home)/other\"").contains(
        "uses the swarm in \(folder.home)/other/.moai-flow"))
    try folder.write(".mcp.json", entry)
    #expect(try problems().isEmpty)
    let instructions = try folder.text("AGENTS.md")
    try folder.write("AGENTS.md", "# Rules\n")
    #expect(try problems() == ["instructions; AGENTS.md lacks our lines; run 'moai-flow init'"])
    // People may say it in their own words.
    try folder.write("AGENTS.md", instructions.replacing("Begin with", with: "Always begin with"))
    #expect(try problems().isEmpty)
    let hooks = try folder.text(".claude/settings.json")
    try folder.write(
      ".claude/settings.json", hooks.replacing("guard --client claude", with: "guard --client claude --strict"))
    #expect(try problems().isEmpty, "the guard may have options")
    try folder.write(
      ".claude/settings.json", hooks.replacing("moai-flow hook session-end", with: "gone hook session-end"))
    #expect(try problems().first?.contains("starts gone, which cannot be run") == true)
  }

  @Test("a guard hook that allows an edit of a reserved file is reported")
  func brokenGuardInRealTime() throws {
    try folder.moai("init", "--yes").expectSuccess()
    // The entries are right, but they start another program of this name.
    try folder.write("../other/moai-flow", "#!/bin/sh\n")
    chmod(folder.path + "/../other/moai-flow", 0o755)
    var moai = folder.moai
    moai.environment["PATH"] = folder.path + "/../other:/usr/bin:/bin"
    #expect(try problems(moai).contains { $0.contains("its guard hook allows an edit of a reserved file") })
  }

  @Test("a project that has moved still works, and --undo still knows it")
  func movedInRealTime() throws {
    try folder.write(".mcp.json", "{}")
    try folder.moai("init", "--yes").expectSuccess()
    try FileManager.default.moveItem(atPath: folder.path, toPath: folder.path + " 2")
    var moai = folder.moai
    moai.workingFolder = folder.path + " 2"
    #expect(try problems(moai).isEmpty)
    try moai("init", "--undo", "--yes").expectSuccess()
    let left = try String(contentsOfFile: folder.path + " 2/.mcp.json", encoding: .utf8)
    #expect(left.filter { !$0.isWhitespace } == "{}")
  }

  @Test("a hub that keeps its swarms on servers, and does not run: how to start it")
  func serversInRealTime() throws {
    try folder.moai("init", "--yes").expectSuccess()
    try folder.write(".moai-flow/servers.json", #"{"servers": "nats://a:4222"}"#)
    let found = try problems()
    #expect(found.count == 1 && found[0].contains("--engine nats://a:4222"), "\(found)")
    #expect(try folder.moai("doctor").output.contains("/.moai-flow, stored on the NATS servers nats://a:4222\n"))
  }

  @Test("a hub that wants a token, one that does not answer, and a variable that names another folder")
  func hubsInRealTime() async throws {
    try folder.moai("init", "--yes").expectSuccess()
    var moai = folder.moai
    moai.environment["MOAI_FLOW_DATA"] = folder.path + "/.moai-flow"
    #expect(try problems(moai).isEmpty)
    let hub = try HubProcess(moai)
    #expect(try problems().isEmpty)
    let secret = try #require(try moai("token", "create", "--role", "agent", "--as", "ann").lines.first)
    // The hub knows of its first token from the next second on.
    try await eventually { try hub("GET", "state").status != 200 }
    #expect(try problems().first?.contains("set MOAI_FLOW_TOKEN") == true)
    var known = folder.moai
    known.environment["MOAI_FLOW_TOKEN"] = secret
    #expect(try problems(known).first?.contains("a test write failed") == true, "the token is for another agent")
    known.environment["MOAI_FLOW_AGENT"] = "ann"
    #expect(try problems(known).isEmpty)
    withExtendedLifetime(hub) {}

    moai.environment["MOAI_FLOW_DATA"] = folder.home
    #expect(try problems(moai).first?.contains("MOAI_FLOW_DATA is set to") == true)
    moai.environment["MOAI_FLOW_HUB"] = "http://127.0.0.1:1"
    #expect(try problems(moai).first?.contains("no hub responds at http://127.0.0.1:1") == true)
  }
}
