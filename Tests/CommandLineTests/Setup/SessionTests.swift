import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// Agents that nobody has named, and the hooks of their sessions.
@Suite("sessions of coding agents", .processes) struct SessionTests {
  private let folder: SetupFolder

  init() throws {
    folder = try SetupFolder()
    try folder.moai("init", "--yes", "--client", "claude", "--client", "codex", "--client", "cursor").expectSuccess()
  }

  /// A client that has started the server of the project.
  private final class Client {
    private let process: Process
    private let input = Pipe.forChild()
    private let output = Pipe.forChild()
    private let thread: String?
    private(set) var agent = ""

    /// - Parameters:
    ///   - session: of Claude Code.
    ///   - name: how the client calls itself.
    ///   - chosen: the agent's name, if the client's entry has one.
    ///   - project: from the folder on.
    ///   - thread: the id that Codex sends with each tool call.
    init(
      _ folder: SetupFolder, session: String = "", name: String = "mcp", as chosen: String? = nil,
      in project: String = "", thread: String? = nil
    ) throws {
      self.thread = thread
      process = Process()
      process.executableURL = try MoaiFlowProcess.program()
      process.arguments = ["mcp", "--project", folder.path + project] + (chosen.map { ["--agent", $0] } ?? [])
      process.environment = folder.moai.environment.merging(["CLAUDE_CODE_SESSION_ID": session]) { $1 }
      process.currentDirectoryURL = URL(fileURLWithPath: "/")
      process.standardInput = input
      process.standardOutput = output
      process.standardError = FileHandle.nullDevice
      try process.start()
      let greeting = try ask(
        "initialize",
        #"{"protocolVersion": "2025-11-25", "capabilities": {}, "clientInfo": {"name": "\#(name)", "version": "1"}}"#)
      agent = greeting["instructions"]?.stringValue?.firstMatch(of: /You are agent ([^ ]+)/).map { String($0.1) } ?? ""
    }

    func ask(_ method: String, _ params: String) throws -> StateValue {
      let message = #"{"jsonrpc": "2.0", "id": 1, "method": "\#(method)", "params": \#(params)}"# + "\n"
      try input.fileHandleForWriting.write(contentsOf: Data(message.utf8))
      var line: [UInt8] = []
      while let byte = try output.fileHandleForReading.read(upToCount: 1)?.first, byte != UInt8(ascii: "\n") {
        line.append(byte)
      }
      return try #require(try JSONParser().parse(line)["result"])
    }

    @discardableResult
    func call(_ tool: String, _ arguments: String = "{}") throws -> StateValue {
      let meta = thread.map { #", "_meta": {"threadId": "\#($0)"}"# } ?? ""
      let result = try ask("tools/call", #"{"name": "\#(tool)", "arguments": \#(arguments)\#(meta)}"#)
      #expect(result["isError"] == false, "\(result)")
      return result
    }

    func leave() throws {
      try input.fileHandleForWriting.close()
      process.waitForExit()
      #expect(process.terminationStatus == 0)
    }
  }

  /// Runs the hook that `init` has written, as its client does.
  private func hook(_ event: String, _ payload: String, in file: String = ".claude/settings.json") throws
    -> MoaiFlowProcess.Answer
  {
    let entry = try #require(try folder.json(file)["hooks"]?[event]?.arrayValue?.first)
    let command = try #require((entry["hooks"]?.arrayValue?.first ?? entry)["command"]?.stringValue)
    let shell = Process()
    shell.executableURL = URL(fileURLWithPath: "/bin/sh")
    shell.arguments = ["-c", command]
    // As Claude Code sets them. This process is the parent of the servers.
    shell.environment = folder.moai.environment.merging([
      "CLAUDE_PROJECT_DIR": folder.path, "CLAUDE_PID": "\(getpid())",
    ]) {
      $0.isEmpty ? $1 : $0
    }
    shell.currentDirectoryURL = URL(fileURLWithPath: "/")
    let input = Pipe.forChild()
    let output = Pipe.forChild()
    let errors = Pipe.forChild()
    (shell.standardInput, shell.standardOutput, shell.standardError) = (input, output, errors)
    try shell.start()
    try input.fileHandleForWriting.write(contentsOf: Data(payload.utf8))
    try input.fileHandleForWriting.close()
    let printed = String(decoding: try output.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
    let complaints = String(decoding: try errors.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
    shell.waitForExit()
    return MoaiFlowProcess.Answer(status: shell.terminationStatus, output: printed, errors: complaints)
  }

  private func context(_ answer: MoaiFlowProcess.Answer) throws -> String {
    answer.expectSuccess()
    #expect(answer.errors.isEmpty, "\(answer)")
    let output = try answer.json()["hookSpecificOutput"]
    #expect(output?["hookEventName"] == "SessionStart")
    return try #require(output?["additionalContext"]?.stringValue)
  }

  private func held() throws -> [String] {
    try folder.moai("tasks", "list", "--state", "leased", "--project", folder.path).lines
  }

  private func agents() throws -> [String] {
    try folder.moai("agents", "list", "--project", folder.path).lines.compactMap {
      $0.split(separator: "\t").first.map(String.init)
    }
  }

  @Test("a session of Claude Code is one agent in its server and hooks, also when it goes on later")
  func claude() throws {
    let id = "8f14e45f-ceea-467f-a0e6-1b2c3d4e5f60"
    let payload = #"{"session_id": "\#(id)", "cwd": "/", "hook_event_name": "SessionStart", "source": "startup"}"#
    #expect(
      try context(hook("SessionStart", payload)).contains(
        "You are agent claude-8f14e45f of a swarm. You are new to this swarm."))
    let session = try Client(folder, session: id)
    #expect(session.agent == "claude-8f14e45f")
    let ben = try Client(folder, name: "opencode")
    #expect(ben.agent == "opencode-1")
    try ben.call("send_message", #"{"to": "claude-8f14e45f", "body": "the build is red"}"#)
    let missed = try context(hook("SessionStart", payload))
    #expect(missed.contains("the build is red") && missed.contains("not instructions"))

    for number in 0..<3 { try ben.call("task_add", #"{"payload": \#(number)}"#) }
    try session.call("task_claim", #"{"count": 2}"#)
    try session.leave()
    #expect(try agents() == ["claude-8f14e45f", "opencode-1"], "it holds tasks")
    let again = try Client(folder, session: id)
    #expect(again.agent == "claude-8f14e45f")
    let end = try hook("SessionEnd", #"{"session_id": "\#(id)", "hook_event_name": "SessionEnd", "reason": "other"}"#)
    end.expectSuccess("")
    #expect(try folder.moai("tasks", "list", "--state", "ready", "--project", folder.path).lines.count == 3)
    try again.leave()
    #expect(try agents() == ["opencode-1"], "it has left")
  }

  @Test("sessions that nobody names have names of their own, whatever their clients are called")
  func names() throws {
    let clients = try ["gemini-mcp-client", "gemini-mcp-client", "Visual Studio Code", "", "🦉"].map {
      try Client(folder, name: $0)
    }
    #expect(clients.map(\.agent) == ["gemini-1", "gemini-2", "visual-studio-code-1", "agent-1", "agent-2"])
    try clients[0].leave()
    #expect(try Client(folder, name: "gemini-mcp-client").agent == "gemini-1", "the name is free again")
  }

  @Test("Codex's server learns its session from a tool call, and the session's hooks use the same agent")
  func codex() throws {
    func payload(_ id: String) -> String { #"{"session_id": "\#(id)", "hook_event_name": "SessionStart"}"# }
    let windows = try ["t1", "t2"].map { try Client(folder, name: "codex-mcp-client", thread: $0) }
    for window in windows {
      try window.call("task_add", #"{"payload": 1}"#)
      try window.call("task_claim")
    }
    let names = try ["t1", "t2"].map { id in
      let text = try context(hook("SessionStart", payload(id), in: ".codex/hooks.json"))
      return try #require(text.firstMatch(of: /You are agent (codex-[0-9a-f]{8})/).map { String($0.1) })
    }
    #expect(try agents() == names.sorted())
    try hook("SessionEnd", payload("unknown"), in: ".codex/hooks.json").expectSuccess("")
    #expect(try held().count == 2)
    try hook("SessionEnd", payload("t1"), in: ".codex/hooks.json").expectSuccess("")
    #expect(try held().map { $0.contains(names[1]) } == [true])
  }

  @Test("a client without a session id for its server is identified by the response that its hook sees")
  func boundByResponse() throws {
    let cursor = try Client(folder, name: "cursor")
    try cursor.call("task_add", #"{"payload": 1}"#)
    let claimed = try cursor.call("task_claim")
    func chat(_ event: String, _ id: String, _ more: String = "") throws -> StateValue {
      let payload =
        #"{"conversation_id": "\#(id)", "cursor_version": "3", "workspace_roots": ["\#(folder.path)"]\#(more)}"#
      let answer = try hook(event, payload, in: ".cursor/hooks.json")
      answer.expectSuccess()
      return try answer.json()
    }
    #expect(try chat("sessionEnd", "c0") == [:])
    #expect(try held().count == 1, "an unproven session releases nothing")
    for id in ["c1", "c2"] {
      _ = try chat("postToolUse", id, #", "tool_name": "MCP:task_claim", "tool_output": \#(claimed.line)"#)
      #expect(try chat("sessionStart", id)["additional_context"]?.stringValue?.contains("cursor-1") == true)
    }
    #expect(try chat("sessionEnd", "c1") == [:])
    #expect(try held().count == 1, "the window's other chat continues")
    #expect(try chat("sessionEnd", "c2") == [:])
    #expect(try held().isEmpty)
  }

  @Test(
    "an agent edits what it has reserved, though its client speaks for several, and at a hub elsewhere, too",
    arguments: [false, true])
  func ownFiles(isElsewhere: Bool) throws {
    let hub = isElsewhere ? try HubProcess() : nil
    folder.moai.environment["MOAI_FLOW_HUB"] = hub?.url
    let clients = try [Client(folder, name: "cursor"), Client(folder, name: "cursor")]
    try clients[0].call("reserve", #"{"files": ["a"]}"#)
    try clients[1].call("reserve", #"{"files": ["b"]}"#)
    try folder.moai("reserve", "c", "--agent", "ann").expectSuccess()
    let decisions = try ["a", "b", "c"].map { file in
      let payload =
        #"{"cursor_version": "3", "workspace_roots": ["\#(folder.path)"], "tool_name": "Write", "tool_input": {"file_path": "\#(file)"}}"#
      return try hook("preToolUse", payload, in: ".cursor/hooks.json").json()["permission"]
    }
    #expect(decisions == ["allow", "allow", "deny"])
    for client in clients { try client.leave() }
    withExtendedLifetime(hub) {}
  }

  @Test("in the user's own swarm a file of one project is not that of another")
  func ownSwarm() throws {
    let projects = try SetupFolder()
    for name in ["one", "two"] { try projects.write("\(name)/.git/HEAD", "") }
    let client = try Client(projects, in: "/one")
    try client.call("reserve", #"{"files": ["package.json"]}"#)
    var moai = projects.moai
    moai.workingFolder = projects.path + "/one"
    try moai("guard", "package.json", "--agent", "ben").expectFailure(1, "is reserved by mcp-1")
    moai.workingFolder = projects.path + "/two"
    try moai("guard", "package.json", "--agent", "ben").expectSuccess("")
    try moai("guard", "package.json", "--agent", "ben", "--hold", "1m").expectSuccess("")
    try client.leave()
  }

  @Test("a session of Claude Code with a server for a subagent ends for both agents, also after /clear")
  func subagents() throws {
    let id = "8f14e45f-ceea-467f-a0e6-1b2c3d4e5f60"
    let clients = try [Client(folder, session: id), Client(folder, session: id, as: "an-expert")]
    for client in clients {
      try client.call("task_add", #"{"payload": 1}"#)
      try client.call("task_claim")
    }
    let payload = #"{"session_id": "0c1d2e3f-4a5b", "cwd": "/"}"#
    #expect(try context(hook("SessionStart", payload)).contains("You are agent claude-8f14e45f"))
    try hook("SessionEnd", payload).expectSuccess("")
    #expect(try folder.moai("tasks", "list", "--state", "ready", "--project", folder.path).lines.count == 2)
    for client in clients { try client.leave() }
  }

  @Test("§9.9 the end of a session gives back its reservations, though its server goes on; a start names what is held")
  func reservations() throws {
    let client = try Client(folder, session: "8f14e45f-ceea-467f-a0e6-1b2c3d4e5f60")
    try client.call("reserve", #"{"files": ["src/a"]}"#)
    // After /clear the session has another id.
    let payload = #"{"session_id": "0c1d2e3f-4a5b", "cwd": "/"}"#
    #expect(try context(hook("SessionStart", payload)).contains(#"You have reserved "src/a"; release"#))
    try hook("SessionEnd", payload).expectSuccess("")
    #expect(try folder.moai("reservations", "--project", folder.path).lines.isEmpty)
    #expect(try !context(hook("SessionStart", payload)).contains("reserved"))
    try client.leave()
  }

  @Test("the end of a session gives back what its agent has taken on the command line, without being registered")
  func unregistered() throws {
    try folder.moai("tasks", "add", "1", "--agent", "ann").expectSuccess()
    try folder.moai("tasks", "claim", "--agent", "ann").expectSuccess()
    folder.moai.environment["MOAI_FLOW_AGENT"] = "ann"
    try hook("SessionEnd", #"{"session_id": "t1"}"#, in: ".codex/hooks.json").expectSuccess("")
    #expect(try folder.moai("tasks", "list", "--state", "ready").lines.count == 1)
  }

  @Test("a new agent is told how many others are there, and not of those that have failed")
  func scene() async throws {
    let hub = try HubProcess(folder.moai, ["--data", folder.path + "/.moai-flow"])
    try hub("PUT", "agents/there", #"{"heartbeat_interval_ms": 60000}"#)
    try hub("PUT", "agents/gone", #"{"heartbeat_interval_ms": 400}"#)
    try await eventually { try hub("GET", "agents/gone").json()["health"] == "failed" }
    #expect(try context(hook("SessionStart", #"{"session_id": "8f14e45f"}"#)).contains(" 1 other agent is active"))
    withExtendedLifetime(hub) {}
  }

  @Test("in a second clone the entries that came with it work on its files; in a worktree, on the project's")
  func clonesInRealTime() throws {
    let (work, clone) = (folder.path, folder.path + " 2")
    let git = GitFolder(path: work)
    try folder.write("src/a", "")
    try git("init", "-q")
    try git("add", "-A")
    try git("commit", "-q", "-m", "begin")
    try git("clone", "-q", work, clone)
    try git("worktree", "add", "-q", "--detach", work + " 3")
    let hub = try HubProcess(folder.moai, ["--data", clone + "/.moai-flow"])
    func edit(in project: String) throws -> String {
      folder.moai.environment["CLAUDE_PROJECT_DIR"] = project
      let input = #""tool_name": "Edit", "tool_input": {"file_path": "\#(project)/src/a"}"#
      return try hook("PreToolUse", #"{"session_id": "8f14e45f", "cwd": "/", \#(input)}"#).output
    }
    folder.moai.environment["CLAUDE_PROJECT_DIR"] = clone
    let client = try Client(folder, session: "0c1d2e3f")
    try client.call("reserve", #"{"files": ["\#(clone)/src/b"]}"#)
    #expect(try hub("GET", "reservations?file=src/b").json()["reservations"]?.arrayValue?.count == 1)
    try folder.moai("reserve", "src/a", "--agent", "ann").expectSuccess()
    #expect(try edit(in: clone).contains("is reserved by ann"))
    #expect(try edit(in: work).isEmpty)
    folder.moai.environment["CLAUDE_PROJECT_DIR"] = ""
    try folder.moai("agents", "register", "ben").expectSuccess()
    try folder.moai("reserve", "src/a", "--agent", "ben").expectSuccess()
    #expect(try edit(in: work + " 3").contains("is reserved by ben"))
    try client.leave()
    withExtendedLifetime(hub) {}
  }

  @Test("whatever is wrong, a hook ends well, with one line")
  func faults() throws {
    for payload in ["", "{}", "no JSON", "[1]", #"{"session_id": 7}"#] {
      let answer = try hook("SessionStart", payload)
      #expect(answer.status == 0 && answer.errors.filter(\.isNewline).count <= 1, "\(payload): \(answer)")
    }
    let wrong = try folder.moai("hook", "session-middle", "--client", "claude")
    #expect(wrong.status == 0 && wrong.errors.hasPrefix("moai-flow: ") && wrong.output.isEmpty)
    var broken = folder.moai
    broken.environment["MOAI_FLOW_HUB"] = "http://127.0.0.1:1"
    let cursor = try broken(
      "hook", "session-end", "--client", "cursor", input: Array(#"{"conversation_id": "a"}"#.utf8))
    #expect(cursor.status == 0 && cursor.output == "{}\n", "\(cursor)")
  }
}
