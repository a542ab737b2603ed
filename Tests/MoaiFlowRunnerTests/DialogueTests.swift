import MoaiCRDT
import MoaiFlow
import MoaiFlowRunner
import Testing

extension Dialogue {
  fileprivate mutating func receive(lines: String) throws {
    for line in lines.split(separator: "\n") { receive(try JSONParser().parse(Array(line.utf8))) }
  }

  fileprivate var sentMethods: [String] { state.outgoing.compactMap { $0["method"]?.stringValue } }

  fileprivate var lastSent: String { JSONWriter.text(state.outgoing.last ?? .null) }
}

/// The main thread is "t".
extension CodexDialogue {
  fileprivate mutating func notify(_ method: String, in thread: String = "t", _ fields: String) throws {
    try receive(lines: #"{"method": "\#(method)", "params": {"threadId": "\#(thread)", \#(fields)}}"#)
  }

  fileprivate mutating func startSubagent(_ thread: String) throws {
    try notify("turn/started", in: thread, #""turn": {"id": "v"}"#)
  }

  fileprivate mutating func startCommand(_ id: String) throws {
    try notify(
      "item/started", #""item": {"type": "commandExecution", "id": "\#(id)", "processId": "7", "command": "serve"}"#)
  }

  fileprivate mutating func endTurn(in thread: String = "t", saying text: String = "done") throws {
    try notify("item/completed", in: thread, #""item": {"type": "agentMessage", "text": "\#(text)"}"#)
    try notify("turn/completed", in: thread, #""turn": {"status": "completed"}"#)
  }
}

extension ClaudeDialogue {
  fileprivate mutating func listTask(ofType type: String?) throws {
    let task = type.map { #"{"task_id": "a", "task_type": "\#($0)", "description": "serve"}"# } ?? ""
    try receive(lines: #"{"type": "system", "subtype": "background_tasks_changed", "tasks": [\#(task)]}"#)
  }

  fileprivate mutating func endTurn() throws { try receive(lines: #"{"type": "result", "is_error": false}"#) }
}

/// The rare orders and endings that the tests with the real clients cannot provoke.
@Suite struct DialogueTests {
  private let turn = AgentTurn(prompt: "go", folder: "/work")

  @Test("an ACP agent may choose models, announce tools and report tokens as Gemini does")
  func gemini() throws {
    var dialogue = ACPDialogue(
      turn, choice: try AgentChoice("acp:gemini", option: ""), model: "pro", serverEnvironment: [:])
    try dialogue.receive(
      lines: """
        {"id": "initialize 0", "result": {"protocolVersion": 1}}
        {"id": "session/new 0", "result": {"sessionId": "s", "models": {}}}
        {"id": "session/set_model 0", "result": {}}
        {"id": 1, "method": "session/request_permission", "params": {"toolCall": {"toolCallId": "c", "kind": "execute"}, "options": [{"kind": "allow_once"}]}}
        """)
    #expect(
      dialogue.sentMethods.suffix(2) == ["session/set_model", "session/prompt"] && dialogue.state.runningTools == ["c"])
    try dialogue.receive(
      lines:
        #"{"id": "session/prompt 1", "result": {"stopReason": "end_turn", "_meta": {"quota": {"token_count": {"input_tokens": 7, "output_tokens": 2}}}}}"#
    )
    #expect(dialogue.state.usage.tokens == 9)
  }

  private func claude(_ turn: AgentTurn) throws -> ClaudeDialogue {
    ClaudeDialogue(
      turn, choice: try AgentChoice("claude --effort 'very high'", option: ""), model: "m", hasSandbox: true)
  }

  private func startedCodex() throws -> CodexDialogue {
    var codex = CodexDialogue(
      turn, choice: try AgentChoice("codex", option: ""), model: nil, price: TokenPrice("2,10,1"))
    try codex.receive(
      lines: """
        {"id": "initialize 0", "result": {}}
        {"id": "config/read 0", "result": {}}
        {"id": "thread/start 0", "result": {"thread": {"id": "t"}}}
        {"id": "turn/start 1", "result": {"turn": {"id": "u"}}}
        """)
    return codex
  }

  @Test("the model and extra arguments pass through")
  func arguments() throws {
    #expect(try claude(turn).command.suffix(3) == ["--model=m", "--effort", "very high"])
    #expect(try AgentChoice("acp:/opt/bin/vibe-acp --fast", option: "").name == "vibe-acp")
    for text in ["", "gpt", "claude:opus", "acp", "acp:", "acp vibe"] {
      #expect(throws: (any Error).self, "\(text)") { try AgentChoice(text, option: "--with") }
    }
  }

  @Test("Claude Code's totals add up over a resume, so only their growth is charged")
  func resumedCost() throws {
    var resumed = turn
    resumed.conversation = Conversation(id: "s", totals: Usage(microdollars: 250_000, tokens: 100))
    var claude = try claude(resumed)
    try claude.receive(
      lines: #"{"type": "result", "is_error": false, "total_cost_usd": 1, "modelUsage": {"m": {"inputTokens": 150}}}"#)
    #expect(claude.state.usage == Usage(microdollars: 750_000, tokens: 50))
  }

  @Test(
    "A resumed turn costs the same whether or not Claude Code restarts its totals", arguments: [(5.0, 200), (7.5, 300)])
  func restartedTotals(dollars: Double, tokens: Int) throws {
    var resumed = turn
    resumed.conversation = Conversation(id: "s", totals: Usage(microdollars: 2_500_000, tokens: 100))
    var claude = try claude(resumed)
    try claude.receive(
      lines: """
        {"type": "assistant", "message": {"id": "a", "usage": {"input_tokens": 200}}}
        {"type": "result", "total_cost_usd": \(dollars), "modelUsage": {"m": {"inputTokens": \(tokens)}}}
        """)
    #expect(claude.state.usage == Usage(microdollars: 5_000_000, tokens: 200))
  }

  @Test(
    "Claude Code's endings are classified by is_error and terminal_reason",
    arguments: [
      ("billing_error", "api_error", "needsUser"), ("server_error", "api_error", "unavailable"),
      ("rate_limit", "api_error", "unavailable"), ("invalid_request", "api_error", "rejected"),
      ("", "max_turns", "failed"),
      ("", "budget_exhausted", "capReached"), ("", "a_new_reason", "failed"),
    ])
  func claudeEndings(error: String, reason: String, ending: String) throws {
    var claude = try claude(turn)
    try claude.receive(
      lines: """
        {"type": "a_new_event", "message": [1]}
        {"type": "assistant", "error": "\(error)"}
        {"type": "result", "subtype": "success", "is_error": true, "terminal_reason": "\(reason)"}
        """)
    #expect(claude.state.ending.map { "\($0)".hasPrefix(ending) } == true)
    #expect(claude.state.usage.microdollars == nil)
  }

  @Test("Codex's repeated usage counts once, and its subagents count too")
  func codexUsage() throws {
    var codex = try startedCodex()
    #expect(codex.state.usage == Usage(), "without a report, the usage is unknown")
    let usage =
      #""tokenUsage": {"total": {"totalTokens": 110}, "last": {"inputTokens": 100, "cachedInputTokens": 40, "outputTokens": 10}}"#
    for (thread, turn) in [("t", "u"), ("t", "u"), ("child", "v")] {
      try codex.receive(
        lines:
          #"{"method": "thread/tokenUsage/updated", "params": {"threadId": "\#(thread)", "turnId": "\#(turn)", \#(usage)}}"#
      )
    }
    #expect(codex.state.usage == Usage(microdollars: 2 * (120 + 40 + 100), tokens: 220))
  }

  @Test("tokens that Codex writes to the cache cost a quarter more")
  func codexCacheWrites() throws {
    var codex = try startedCodex()
    let last = #"{"inputTokens": 100, "cachedInputTokens": 40, "cacheWriteInputTokens": 20}"#
    try codex.notify("thread/tokenUsage/updated", #""turnId": "u", "tokenUsage": {"total": 1, "last": \#(last)}"#)
    #expect(codex.state.usage.microdollars == 170)
  }

  @Test("Codex starts only the MCP servers that the command line or --allow-mcp names")
  func codexServers() throws {
    var allowing = turn
    allowing.allowedServers = ["docs"]
    var codex = CodexDialogue(allowing, choice: try AgentChoice("codex", option: ""), model: nil, price: nil)
    let flags = #"{"name": {"type": "sessionFlags"}, "config": {"mcp_servers": {"swarm": {}}}}"#
    let servers = #"{"swarm": {}, "docs": {}, "my.mail": {}}"#
    try codex.receive(
      lines: """
        {"id": "initialize 0", "result": {}}
        {"id": "config/read 0", "result": {"config": {"mcp_servers": \(servers)}, "layers": [\(flags)]}}
        """)
    #expect(codex.state.outgoing.last?["params"]?["config"] == ["mcp_servers": ["my.mail": ["enabled": false]]])
    #expect(codex.command.contains("features.apps=false"))
  }

  @Test("Codex waits for the swarm's MCP server")
  func codexRequiresSwarm() throws {
    var withTools = turn
    withTools.toolServer = ["moai-flow", "mcp"]
    let codex = CodexDialogue(withTools, choice: try AgentChoice("codex", option: ""), model: nil, price: nil)
    #expect(codex.command.contains("mcp_servers.swarm.required=true"))
  }

  @Test("Codex opens no thread if it cannot list its MCP servers")
  func codexWithoutSettings() throws {
    var codex = CodexDialogue(turn, choice: try AgentChoice("codex", option: ""), model: nil, price: nil)
    try codex.receive(
      lines: """
        {"id": "initialize 0", "result": {}}
        {"id": "config/read 0", "error": {"message": "unknown method"}}
        """)
    #expect(codex.sentMethods.last == "config/read")
    #expect(codex.state.ending == .failed("rejected config/read: unknown method"))
  }

  @Test("a message that misses Codex's turn starts the next one", arguments: [false, true])
  func lateMessage(isRefusedFirst: Bool) throws {
    var codex = try startedCodex()
    codex.steer("wait")
    let lines = [
      #"{"method": "turn/completed", "params": {"threadId": "t", "turn": {"status": "completed"}}}"#,
      #"{"id": "turn/steer 2", "error": {"message": "no active turn"}}"#,
    ]
    try codex.receive(lines: (isRefusedFirst ? lines.reversed() : lines).joined(separator: "\n"))
    #expect(codex.state.ending == nil)
    #expect(codex.sentMethods.suffix(2) == ["turn/steer", "turn/start"])
  }

  @Test("Codex gets the results of all its subagents in one follow-up turn")
  func codexWaitsForSubagents() throws {
    var codex = try startedCodex()
    try codex.notify("item/started", #""item": {"type": "subAgentActivity", "kind": "started", "agentThreadId": "a"}"#)
    try codex.endTurn(saying: "waiting")
    #expect(codex.state.ending == nil)
    try codex.startSubagent("a")
    try codex.startSubagent("b")
    try codex.endTurn(in: "a", saying: "first half")
    #expect(codex.state.reply == "waiting")
    try codex.notify("turn/completed", in: "b", #""turn": {"status": "failed", "error": {"message": "too long"}}"#)
    #expect(codex.lastSent.contains("first half"))
    #expect(codex.lastSent.contains("It failed: too long"))
    try codex.endTurn()
    #expect(codex.state.ending == .finished)
  }

  @Test("a finished subagent needs a follow-up turn only if Codex has not read its result", arguments: [false, true])
  func codexUnreadResult(hasWaited: Bool) throws {
    var codex = try startedCodex()
    try codex.startSubagent("a")
    try codex.endTurn(in: "a")
    if hasWaited { try codex.notify("item/completed", #""item": {"type": "collabAgentToolCall", "tool": "wait"}"#) }
    try codex.endTurn()
    let expected: TurnEnding? = hasWaited ? .finished : nil
    #expect(codex.state.ending == expected)
  }

  @Test("a message reaches Codex while the runner waits for a subagent")
  func codexMessageWhileWaiting() throws {
    var codex = try startedCodex()
    try codex.startSubagent("a")
    try codex.endTurn()
    codex.steer("use tabs")
    try codex.endTurn(in: "a")
    #expect(codex.lastSent.contains("use tabs"))
  }

  @Test("cancelling Codex interrupts its subagents, and the work is not finished", arguments: [false, true])
  func codexCancelsSubagents(isWaiting: Bool) throws {
    var codex = try startedCodex()
    try codex.startSubagent("helper")
    if isWaiting { try codex.endTurn() }
    codex.cancel()
    if !isWaiting { try codex.endTurn() }
    try codex.endTurn(in: "helper")
    #expect(codex.sentMethods.last == "turn/interrupt")
    #expect(codex.lastSent.contains("helper"))
    #expect(codex.state.ending == .failed("was interrupted"))
  }

  @Test("cancelling Codex interrupts a follow-up turn that is just starting")
  func codexCancelsFollowUp() throws {
    var codex = try startedCodex()
    try codex.startCommand("c")
    try codex.endTurn()
    codex.cancel()
    try codex.receive(lines: #"{"id": "turn/start 2", "result": {"turn": {"id": "w"}}}"#)
    #expect(codex.sentMethods.last == "turn/interrupt")
  }

  @Test("Codex is reminded of a running command once")
  func codexRunningCommand() throws {
    var codex = try startedCodex()
    try codex.startCommand("c")
    try codex.endTurn()
    #expect(codex.lastSent.contains("session 7: serve"))
    #expect(codex.state.runningTools == ["c"], "waiting for a silent command is not a stall")
    try codex.endTurn()
    #expect(codex.state.ending == .finished)
  }

  @Test("an agent that leaves a new command running in every turn fails")
  func followUpLimit() throws {
    var codex = try startedCodex()
    for number in 0...20 {
      #expect(codex.state.ending == nil)
      try codex.startCommand("c\(number)")
      try codex.endTurn()
    }
    #expect(codex.state.ending == .failed("left subagents or commands running in more than 20 turns"))
  }

  @Test("Claude Code's result does not end the turn while a subagent works", arguments: [false, true])
  func claudeWaitsForSubagent(isCancelled: Bool) throws {
    var claude = try claude(turn)
    try claude.listTask(ofType: "local_agent")
    try claude.endTurn()
    if isCancelled { claude.cancel() }
    try claude.listTask(ofType: nil)
    #expect(claude.state.ending == nil)
    try claude.endTurn()
    let expected: TurnEnding = isCancelled ? .failed("was interrupted") : .finished
    #expect(claude.state.ending == expected)
  }

  @Test("Claude Code is reminded of a background command once")
  func claudeRunningCommand() throws {
    var claude = try claude(turn)
    try claude.listTask(ofType: "local_bash")
    try claude.endTurn()
    #expect(claude.state.ending == nil)
    #expect(claude.lastSent.contains("task a: serve"))
    try claude.endTurn()
    #expect(claude.state.ending == .finished)
  }

  @Test(arguments: [("cat x.py", true), ("ls x.py | xargs python3", false)])
  func aCommandIsJudgedByItsTextAndNotByItsSummary(command: String, isAllowed: Bool) throws {
    var codex = try startedCodex()
    try codex.receive(
      lines:
        #"{"id": 1, "method": "item/commandExecution/requestApproval", "params": {"command": "\#(command)", "commandActions": [{"type": "read"}]}}"#
    )
    #expect(codex.lastSent.contains("accept") == isAllowed)
    var editing = turn
    editing.permissions = .edit
    var agent = ACPDialogue(editing, choice: try AgentChoice("acp:a", option: ""), model: nil, serverEnvironment: [:])
    try agent.receive(
      lines:
        #"{"id": 1, "method": "session/request_permission", "params": {"toolCall": {"kind": "read", "rawInput": {"command": "\#(command)"}}}}"#
    )
    #expect(agent.state.entries.contains { $0.kind == .denied } != isAllowed)
  }

  @Test(
    "an ACP agent's requests are answered by the permissions",
    arguments: [
      (Permissions.edit, "edit", "/work/a", true), (.edit, "edit", "/workshop/a", false),
      (.run, "edit", "/work/../a", false), (.edit, "execute", "a", false), (.run, "execute", "a", true),
      (.run, "fetch", "a", false), (.all, "fetch", "a", true), (.read, "edit", "a", false),
    ])
  func permissions(level: Permissions, kind: String, path: String, isAllowed: Bool) throws {
    var limited = turn
    limited.permissions = level
    var agent = ACPDialogue(limited, choice: try AgentChoice("acp:a", option: ""), model: nil, serverEnvironment: [:])
    let options =
      #"[{"kind": "allow_always", "optionId": "ever"}, {"kind": "allow_once", "optionId": "yes"}, {"kind": "reject_once", "optionId": "no"}]"#
    let call = #"{"toolCallId": "c", "kind": "\#(kind)", "locations": [{"path": "\#(path)"}]}"#
    try agent.receive(
      lines: """
        {"id": "initialize 0", "result": {"protocolVersion": 1}}
        {"id": "session/new 0", "result": {"sessionId": "s"}}
        {"id": 1, "method": "session/request_permission", "params": {"toolCall": \(call), "options": \(options)}}
        """)
    #expect(agent.state.outgoing.last?["result"]?["outcome"]?["optionId"] == StateValue(isAllowed ? "yes" : "no"))
  }
}
