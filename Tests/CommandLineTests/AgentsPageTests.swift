import Foundation
import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

/// Starts what README.md and docs/coding-agents/MCP.md tell clients to start.
@Suite("docs/coding-agents/MCP.md says what works", .processes) struct AgentsPageTests {
  private let folder: TemporaryFolder
  private let moai: MoaiFlowProcess

  init() throws {
    folder = try TemporaryFolder()
    moai = MoaiFlowProcess(folder)
    // As the pages say.
    try FileManager.default.createDirectory(atPath: folder.path + "/.moai-flow", withIntermediateDirectories: false)
  }

  private func text(of page: String) throws -> String {
    let root = URL(fileURLWithPath: #filePath).resolvingSymlinksInPath()
      .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
    return try String(contentsOf: root.appendingPathComponent(page), encoding: .utf8)
  }

  /// The blocks of JSON on a page.
  private func configurations(on page: String) throws -> [StateValue] {
    try text(of: page).matches(of: /```json\n((?s).*?)\n```/).map { try JSONParser().parse(String($0.1)) }
  }

  /// An argument as the client of the page gives it on, for a project in the tests' folder.
  private func expanded(_ text: String) -> String {
    text.replacing("/home/you/project", with: folder.path)
  }

  /// What a command prints, run as a client does: with the program on the path, in the folder of the project.
  private func run(_ arguments: [String], input: String = "", elsewhere: Bool = false) throws -> String {
    try AgentsPageTests.run(arguments, input: input, in: elsewhere ? "/" : folder.path, of: folder.path)
  }

  /// - Parameter project: the folder that the client calls the project's.
  private static func run(
    _ arguments: [String], input: String, in folder: String, of project: String? = nil
  ) throws -> String {
    let process = Process()
    process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
    process.arguments = arguments
    process.currentDirectoryURL = URL(fileURLWithPath: folder)
    process.environment = [
      "PATH": try MoaiFlowProcess.program().deletingLastPathComponent().path + ":/usr/bin:/bin",
      "CLAUDE_PROJECT_DIR": project ?? folder, "HOME": (project ?? folder) + "/home",
    ]
    let standardInput = Pipe.forChild()
    let output = Pipe.forChild()
    process.standardInput = standardInput
    process.standardOutput = output
    try process.start()
    try standardInput.fileHandleForWriting.write(contentsOf: Data(input.utf8))
    try standardInput.fileHandleForWriting.close()
    let printed = String(decoding: try output.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
    process.waitForExit()
    #expect(process.terminationStatus == 0, "\(arguments)")
    return printed
  }

  private func end() throws {
    // The hub that the first agent has started would stay for ten minutes.
    let lock = try String(contentsOfFile: folder.path + "/.moai-flow/swarms.lock", encoding: .utf8)
    kill(try #require(lock.firstMatch(of: /[0-9]+/).flatMap { Int32($0.0) }), SIGTERM)
  }

  @Test("every configuration starts a server that has tools")
  func configurations() throws {
    let list = #"{"jsonrpc": "2.0", "id": 1, "method": "tools/list"}"#
    let hub = try HubProcess(moai)
    try moai("token", "create", "--role", "admin").expectSuccess()
    let token = try #require(try moai("token", "create", "--role", "agent", "--as", "ann").lines.first)
    var (commands, urls) = (0, 0)
    let readme = try configurations(on: "README.md")
    for (index, configuration) in try (readme + configurations(on: "docs/coding-agents/MCP.md")).enumerated() {
      guard let server = (configuration["mcpServers"] ?? configuration["servers"])?["swarm"] else { continue }
      let answer: String
      if let url = server["url"]?.stringValue {
        urls += 1
        #expect(server["headers"]?["Authorization"] == "Bearer ${MOAI_FLOW_TOKEN}")
        let path = try #require(URL(string: url)?.path)
        answer = try hub("POST", path, list, headers: ["Authorization": "Bearer \(token)"]).body
      } else {
        commands += 1
        let words = [server["command"] ?? .null] + (server["args"]?.arrayValue ?? [])
        // Those of the page find the project wherever they are started.
        answer = try run(
          words.compactMap { $0.stringValue.map(expanded) }, input: list + "\n", elsewhere: index >= readme.count)
      }
      #expect(try JSONParser().parse(answer)["result"]?["tools"]?.arrayValue?.count == 37)
    }
    #expect(commands >= 1 && urls == 1)
    #expect(!FileManager.default.fileExists(atPath: folder.path + "/home"), "all of them found the project's swarm")
    try end()
  }

  @Test("the hook and the server of a session that begins may come at once")
  func beginning() async throws {
    let (path, command) = (folder.path, ["moai-flow", "catch-up", "--data", ".moai-flow", "--agent", "ann"])
    _ = try run(["moai-flow", "agents", "register", "bob", "--data", ".moai-flow"])
    let list = #"{"jsonrpc": "2.0", "id": 1, "method": "tools/list"}"# + "\n"
    try await withThrowingTaskGroup(of: String.self) { group in
      group.addTask {
        try AgentsPageTests.run(["moai-flow", "mcp", "--data", ".moai-flow", "--agent", "ann"], input: list, in: path)
      }
      for _ in 0..<3 {
        group.addTask { try AgentsPageTests.run(command + ["--format", "prompt", "--read"], input: "", in: path) }
      }
      for try await printed in group { #expect(!printed.isEmpty) }
    }
    try end()
  }

  @Test("the hooks print what was missed, and give back what is held")
  func hooks() throws {
    let block = try #require(try text(of: "docs/coding-agents/MCP.md").firstMatch(of: /```sh\n(.*)\n(.*)\n```/))
    func run(_ command: Substring) throws -> String {
      try self.run(["bash", "-c", expanded(String(command))], elsewhere: true)
    }
    let (start, end) = (block.1, block.2)
    let target = ["--data", ".moai-flow"]
    _ = try self.run(["moai-flow", "agents", "register", "bob"] + target)
    #expect(try run(start).contains("You are new to this swarm"))
    for agent in ["ann", "bob"] { _ = try self.run(["moai-flow", "agents", "register", agent] + target) }
    _ = try self.run(["moai-flow", "send", "ann", "the build is red", "--string", "--agent", "bob"] + target)
    for _ in 0..<3 { _ = try self.run(["moai-flow", "tasks", "add", "1", "--agent", "bob"] + target) }
    _ = try self.run(["moai-flow", "tasks", "claim", "--count", "2", "--agent", "ann"] + target)

    #expect(try run(start).contains("the build is red"))
    #expect(try run(end).split(separator: "\n").count(where: { $0.hasSuffix(" is ready") }) == 2)
    #expect(try run(end) == "ann holds no task\n")
    #expect(
      try self.run(["moai-flow", "tasks", "list", "--state", "ready"] + target).split(separator: "\n").count == 3)
  }
}
