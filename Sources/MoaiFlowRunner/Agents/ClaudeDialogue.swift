import MoaiCRDT
package import MoaiFlow

/// Drives Claude Code through `claude -p` with streaming JSON input and output.
package struct ClaudeDialogue: Dialogue {
  package let command: [String]
  package var state = DialogueState()
  private let choice: AgentChoice
  private let earlierTotals: Usage
  private let hasRefreshableLogin: Bool
  /// The tokens of each model call, by the ID of its message. They count until a result gives the exact total.
  private var calls: [String: (input: Int64, output: Int64)] = [:]
  private var currentCall = ""
  /// The kind of the last API error, such as `rate_limit`.
  private var error = ""
  private var isAtUsageLimit = false
  private var resetTime: Int64?
  private var isCancelled = false
  /// The task IDs of the background subagents. Claude Code starts another turn when one of them finishes.
  private var subagents: Set<String> = []
  private var background = BackgroundWork()

  /// - Parameter hasSandbox: whether the programs that Claude Code's sandbox needs are installed.
  package init(_ turn: AgentTurn, choice: AgentChoice, model: String?, hasSandbox: Bool) {
    self.choice = choice
    earlierTotals = turn.conversation?.totals ?? .zero
    hasRefreshableLogin = turn.hasRefreshableLogin
    // In the names of its tools, Claude Code replaces other characters of a server's name.
    var tools = (["swarm"] + turn.allowedServers).map { "mcp__" + $0.replacing(/[^A-Za-z0-9_-]/, with: "_") }
    if turn.mayRunCommands { tools.append("Bash") }
    if turn.permissions == .all { tools += ["WebFetch", "WebSearch"] }
    let isSandboxed = hasSandbox && turn.permissions != .all
    // The project's hooks would register a second agent, and release its tasks when the session ends.
    let settings: StateValue = [
      "disableAllHooks": true,
      "sandbox": [
        "enabled": .bool(isSandboxed), "allowUnsandboxedCommands": false, "failIfUnavailable": .bool(isSandboxed),
      ],
      "permissions": ["deny": StateValue(strings: Set(turn.deniedTools).sorted())],
    ]
    let servers: StateValue =
      turn.toolServer.first.map {
        ["swarm": ["command": StateValue($0), "args": StateValue(strings: turn.toolServer.dropFirst())]]
      } ?? [:]
    var command = [
      "claude", "-p", "--input-format=stream-json", "--output-format=stream-json", "--verbose",
      "--include-partial-messages", "--permission-mode=\(turn.permissions == .read ? "dontAsk" : "acceptEdits")",
      "--allowedTools=\(tools.joined(separator: ","))", "--settings=\(JSONWriter.text(settings))",
      "--strict-mcp-config", "--mcp-config=\(JSONWriter.text(["mcpServers": servers]))",
    ]
    if let file = turn.serverFile { command.append("--mcp-config=\(file)") }
    // The user's allow rules would otherwise give a reviewer further tools.
    if turn.permissions == .read { command.append("--tools=Read,Grep,Glob" + (turn.mayRunCommands ? ",Bash" : "")) }
    if let id = turn.conversation?.id { command.append("--resume=\(id)") }
    if let text = turn.localInstructions { command.append("--append-system-prompt=\(text)") }
    if let model { command.append("--model=\(model)") }
    if let cap = turn.cap, cap.unit == .dollars { command.append("--max-budget-usd=\(cap.number)") }
    self.command = command + ShellWord.words(of: choice.text)
    steer(turn.prompt)
  }

  package mutating func steer(_ text: String) {
    state.outgoing.append(["type": "user", "message": ["role": "user", "content": StateValue(text)]])
  }

  package mutating func cancel() {
    isCancelled = true
    state.outgoing.append(["type": "control_request", "request_id": "cancel", "request": ["subtype": "interrupt"]])
  }

  package mutating func receive(_ message: StateValue) {
    if message.at("subtype") != "api_retry" { state.progress += 1 }
    switch message.at("type").string {
    case "system": receiveNotice(message)
    case "stream_event": receiveStreamEvent(message.at("event"))
    case "assistant": receiveResponse(message)
    case "user":
      for block in message.at("message", "content").elements where block.at("type") == "tool_result" {
        state.runningTools.remove(block.at("tool_use_id").string)
        state.add(.output, block.at("content").contentText)
      }
    case "rate_limit_event" where message.at("rate_limit_info", "status") == "rejected":
      (isAtUsageLimit, resetTime) = (true, message.at("rate_limit_info", "resetsAt").milliseconds)
    case "result": receiveResult(message)
    default: break
    }
  }

  private mutating func receiveNotice(_ message: StateValue) {
    switch message.at("subtype").string {
    case "init":
      // A message that arrives as a turn ends starts another turn.
      if state.ending == .finished { state.ending = nil }
      let totals = state.conversation?.totals ?? earlierTotals
      state.conversation = message.at("session_id").stringValue.map { Conversation(id: $0, totals: totals) }
      for server in message.at("mcp_servers").elements where server.at("status") == "failed" {
        let name = server.at("name").string
        let tools = name == "swarm" ? "The swarm's tools" : "The tools of \(name)"
        state.add(.note, "\(tools) did not start. The agent works without them.")
      }
    case "background_tasks_changed": receiveBackgroundTasks(message.at("tasks").elements)
    case "api_retry":
      error = message.at("error").string
      state.retry = (error, state.progress)
      state.add(.note, "Claude Code retries a request that failed (\(error)).")
      // With a key that cannot be refreshed, the other retries would only take three minutes.
      if error == "authentication_failed", message.at("attempt").quantity >= 2, !hasRefreshableLogin {
        state.ending = apiFailure("")
      }
    default: break
    }
  }

  /// The runner turns background tasks off, but the user's settings can turn them on again.
  private mutating func receiveBackgroundTasks(_ tasks: [StateValue]) {
    // The interrupt stops the tasks, which must not look as if they had finished.
    guard !isCancelled else { return }
    state.runningTools.subtract(subagents)
    subagents = []
    background.commands = [:]
    for task in tasks {
      let id = task.at("task_id").string
      switch task.at("task_type").string {
      case "local_agent", "local_workflow": subagents.insert(id)
      default: background.commands[id] = "task \(id): \(task.at("description").string)"
      }
    }
    state.runningTools.formUnion(subagents)
    // A task that finishes during the last model call starts another turn right after the result.
    state.expectsMore = true
  }

  private mutating func receiveStreamEvent(_ event: StateValue) {
    if event.at("type") == "message_start" {
      state.hasResponse = true
      currentCall = event.at("message", "id").string
      count(event.at("message", "usage"), of: currentCall)
    } else if event.at("type") == "message_delta" {
      count(event.at("usage"), of: currentCall)
    }
  }

  private mutating func receiveResponse(_ message: StateValue) {
    error = message.at("error").string
    if message.at("api_error") == "usage_limit_reached" { isAtUsageLimit = true }
    if error.isEmpty { state.hasResponse = true }
    count(message.at("message", "usage"), of: message.at("message", "id").string)
    for block in message.at("message", "content").elements {
      if block.at("type") == "text" { state.add(.text, block.at("text").string) }
      guard block.at("type") == "tool_use" else { continue }
      state.runningTools.insert(block.at("id").string)
      state.add(.tool, "\(block.at("name").string) \(block.at("input").argumentText)")
    }
  }

  /// Several events repeat the usage of one call.
  private mutating func count(_ usage: StateValue, of call: String) {
    let inputs = ["input_tokens", "cache_creation_input_tokens", "cache_read_input_tokens"]
    let old = calls[call] ?? (0, 0)
    let input = max(old.input, inputs.reduce(0) { $0 + usage.at($1).quantity })
    let output = max(old.output, usage.at("output_tokens").quantity)
    calls[call] = (input, output)
    state.usage.tokens = min((state.usage.tokens ?? 0) + input - old.input + output - old.output, Amount.largest)
  }

  private mutating func receiveResult(_ message: StateValue) {
    let names = ["inputTokens", "outputTokens", "cacheReadInputTokens", "cacheCreationInputTokens"]
    let counts = (message.at("modelUsage").objectValue?.fields ?? []).flatMap { model in
      names.map { model.value.at($0).quantity }
    }
    let totals = Usage(
      microdollars: message.at("total_cost_usd").number.flatMap(Amount.microdollars),
      tokens: counts.reduce(0) { min($0 + $1, Amount.largest) })
    let usage = includesEarlierTurns(totals) ? totals.since(earlierTotals) : totals
    state.usage = Usage(microdollars: usage.microdollars, tokens: max(usage.tokens ?? 0, state.usage.tokens ?? 0))
    state.conversation?.totals = totals
    state.reply = message.at("result").string
    state.runningTools = subagents
    for denial in message.at("permission_denials").elements {
      state.add(.denied, "\(denial.at("tool_name").string) \(denial.at("tool_input").argumentText)")
    }
    if case .needsUser = state.ending { return }
    // API errors have the subtype "success", so only these two fields can be trusted.
    switch message.at("terminal_reason").string {
    case _ where message.at("is_error") == false: continueAfterTurn()
    case "budget_exhausted": state.ending = .capReached
    case "max_turns": state.ending = .failed("reached its turn limit")
    case "api_error": state.ending = apiFailure(state.reply, status: message.at("api_error_status").intValue)
    case let reason:
      let details = message.at("errors").contentText
      state.ending = .failed("ended with an error: \(details.isEmpty ? reason : details)")
    }
  }

  /// Some versions of Claude Code restart their totals on a resume. Those then have little beyond this process's calls.
  private func includesEarlierTurns(_ totals: Usage) -> Bool {
    let seen = calls.values.reduce(0) { min($0 + $1.input + $1.output, Amount.largest) }
    return (totals.tokens ?? 0) - seen >= (earlierTotals.tokens ?? 0) / 2
  }

  /// Waits for the subagents, starts a follow-up turn or ends the dialogue.
  private mutating func continueAfterTurn() {
    guard subagents.isEmpty else {
      if isCancelled { return state.ending = .interrupted }
      return state.add(.note, "The agent has ended its turn. Waiting for its subagents.")
    }
    switch background.decide(isCancelled: isCancelled) {
    case .end(let ending): state.ending = ending
    case .followUp(let prompt):
      state.add(.note, prompt)
      steer(prompt)
    }
  }

  private func apiFailure(_ text: String, status: Int64? = nil) -> TurnEnding {
    switch error {
    // If the token server refuses a refresh, Claude Code sends no request and reports no status.
    case "authentication_failed" where hasRefreshableLogin && status == 401:
      .unavailable("Claude Code could not refresh its login (\(text)); if that continues, \(choice.loginAdvice)")
    case "authentication_failed": .needsUser("Claude Code cannot authenticate; \(choice.loginAdvice)")
    case "billing_error": .needsUser("Claude Code's account has no credit; add credit, and run the command again")
    case _ where isAtUsageLimit: .limitReached(until: resetTime)
    case _ where status == 403 || status == 404: .needsUser("Claude Code cannot use the model: \(text)")
    case _ where error == "invalid_request" || status == 400: .rejected(text)
    default: .unavailable(text)
    }
  }
}
