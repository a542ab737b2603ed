import Foundation
import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

/// Coding agents name files by their whole paths; reservations and the guard, from the top of the project.
@Suite("MCP: files by their whole paths", .processes) struct MCPPathsTests {
  /// What a tool answers to calls, or refuses them with, in their order.
  private func ask(_ moai: MoaiFlowProcess, _ calls: [(tool: String, arguments: StateValue)]) throws -> [StateValue] {
    let lines = calls.enumerated().map { number, call -> String in
      let params: StateValue = ["name": StateValue(call.tool), "arguments": call.arguments]
      return JSONWriter.text(["jsonrpc": "2.0", "id": .int(Int64(number)), "method": "tools/call", "params": params])
    }
    let answer = try moai.run(["mcp", "--agent", "ann"], input: Array(lines.joined(separator: "\n").utf8))
    answer.expectSuccess()
    let results = try answer.lines.map { try JSONParser().parse($0) }.sorted {
      ($0["id"]?.intValue ?? 0) < ($1["id"]?.intValue ?? 0)
    }
    return try results.map { result in
      try JSONParser().parse(result["result"]?["content"]?.arrayValue?.first?["text"]?.stringValue ?? "")
    }
  }

  @Test("§9.8 what is reserved by its whole path is the guard's file, and what is in no project of ours is refused")
  func project() throws {
    let folder = try TemporaryFolder()
    let (shop, other) = (folder.path + "/shop", folder.path + "/other")
    for path in [shop + "/.moai-flow", shop + "/src", other + "/.moai-flow"] {
      try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    }
    try Data().write(to: URL(fileURLWithPath: shop + "/src/[id].ts"))
    var moai = MoaiFlowProcess(folder)
    moai.environment["MOAI_FLOW_DATA"] = nil
    moai.workingFolder = shop
    let hub = try HubProcess(moai, ["--data", shop + "/.moai-flow"])
    defer { withExtendedLifetime(hub) {} }

    let names = [
      "\(shop)/src/a.swift": ["src/a.swift"], "\(shop)/src/[id].ts": [#"src/\[id].ts"#],
      "\(shop)/docs/*.md": ["docs/*.md"], "\(shop)/*.md": ["/*.md"], "/*.txt": ["/*.txt"],
      "src/b.swift": ["src/b.swift"], "./src/c.swift": ["src/c.swift"],
    ].sorted { $0.key < $1.key }
    let files = StateValue.array(names.map { StateValue($0.key) })
    let plan: StateValue = ["tasks": [["payload": 1, "files": [StateValue(shop + "/task.swift")]]]]
    let answers = try ask(
      moai,
      [
        ("reserve", ["files": files]), ("reserve", ["files": [StateValue(other + "/a.swift")]]),
        ("reserve", ["files": ["/etc/hosts"]]), ("task_plan", plan),
      ])
    #expect(answers[0]["files"] == .array(names.flatMap(\.value).map { StateValue($0) }), "\(answers[0])")
    #expect(answers[0]["warning"] == nil)
    for refusal in answers[1...2] {
      #expect(refusal["detail"]?.stringValue?.contains("such as src/a.swift") == true, "\(refusal)")
    }
    for file in ["src/a.swift", "src/[id].ts", "src/c.swift"] {
      try moai("guard", file, "--agent", "ben").expectFailure(1, "is reserved by ann")
    }
    let found = try ask(
      moai,
      [
        ("reservations_list", ["file": StateValue(shop + "/src/a.swift")]),
        ("reservations_list", ["file": "./src/a.swift"]), ("task_list", [:]),
      ])
    for list in found[0...1] { #expect(list["reservations"]?.arrayValue?.count == 1) }
    #expect(found[2]["tasks"]?.arrayValue?.first?["files"] == ["task.swift"])
  }

  @Test("over HTTP, where nobody knows the project, a model is told how a path that begins with a slash is taken")
  func http() throws {
    let hub = try HubProcess()
    for (file, isDoubtful) in [("/home/ann/shop/a.swift", true), ("/*.md", false), ("./src/a.swift", false)] {
      let call: StateValue = [
        "jsonrpc": "2.0", "id": 1, "method": "tools/call",
        "params": ["name": "reserve", "arguments": ["files": [StateValue(file)]]],
      ]
      let answer = try hub("POST", "/mcp?agent_id=ann", JSONWriter.text(call)).json()["result"]?["structuredContent"]
      #expect(answer?["files"] == [StateValue(String(file.trimmingPrefix("./")))])
      #expect(answer?["warning"]?.stringValue?.contains("as in src/a.swift") == (isDoubtful ? true : nil))
    }
  }
}
