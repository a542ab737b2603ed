import MoaiCRDT
package import MoaiFlow

/// Drives Codex through `codex app-server`. `codex exec` cannot be steered, and reports its usage only at the end.
package struct CodexDialogue: Dialogue {
  /// The name by which `--allow-mcp` allows the connected apps of a ChatGPT account.
  private static let appsName = "apps"

  package let command: [String]
  package var state = DialogueState()
  private let turn: AgentTurn
  private let choice: AgentChoice
  private let price: TokenPrice?
  /// The turn that is running.
  private var turnID: StateValue?
  /// The texts that the model has not received yet.
  private var unsent: [String]
  /// The messages that were sent into the running turn, by the IDs of their requests.
  private var steered: [StateValue: String] = [:]
  private var requestCount = 0
  private var isCancelled = false
  /// The running totals of each thread when it last reported. Subagents have threads of their own.
  private var reported: [String: StateValue] = [:]
  private var resetTime: Int64?
  /// The IDs of the file changes that stay inside the clone.
  private var editsInClone: Set<StateValue> = []
  private var subagents = CodexSubagents()
  private var background = BackgroundWork()
  /// Whether the main agent has ended its turn, and subagents still work.
  private var isWaiting = false
  /// Whether Codex has retried a request since the model last responded.
  private var isRetrying = false

  package init(_ turn: AgentTurn, choice: AgentChoice, model: String?, price: TokenPrice?) {
    (self.turn, self.choice, self.price, unsent) = (turn, choice, price, [turn.prompt])
    // JSON strings and arrays are valid TOML.
    func toml(_ text: String) -> String { JSONWriter.text(StateValue(text)) }
    // Without a trust level, Codex would store one for the clone in the user's configuration. In an untrusted
    // folder it would ignore AGENTS.md. The project's hooks stay off, because they would register a second agent.
    var settings = ["projects={\(toml(turn.folder))={trust_level=\"trusted\"}}", "features.hooks=false"]
    // Each of these adds MCP servers, whose tools Codex calls without approval when its own sandbox is off.
    settings += ["features.plugins=false", "features.skill_mcp_dependency_install=false"]
    if !turn.allowedServers.contains(Self.appsName) { settings.append("features.apps=false") }
    // The app server takes a model only as a setting.
    var arguments = ShellWord.words(of: choice.text).flatMap {
      $0.hasPrefix("--model=") ? ["--model", String($0.dropFirst(8))] : [$0]
    }
    if let index = arguments.dropLast().firstIndex(where: ["--model", "-m"].contains) {
      arguments[index...index + 1] = ["-c", "model=\(toml(arguments[index + 1]))"]
    }
    if let model { settings.append("model=\(toml(model))") }
    if let program = turn.toolServer.first {
      settings += [
        "command=\(toml(program))", "args=\(JSONWriter.text(StateValue(strings: turn.toolServer.dropFirst())))",
        "default_tools_approval_mode=\"approve\"", "env_vars=[\"MOAI_FLOW_TOKEN\"]", "tool_timeout_sec=86400",
        // Codex waits only a second for an optional server, and then starts the turn without its tools.
        "required=true", "startup_timeout_sec=60",
      ].map { "mcp_servers.swarm.\($0)" }
    }
    command = ["codex", "app-server"] + settings.flatMap { ["-c", $0] } + arguments
    state.request("initialize", ["clientInfo": ["name": "moai-flow", "version": StateValue(Release.version)]])
  }

  private var threadID: StateValue { StateValue(state.conversation?.id ?? "") }

  package mutating func steer(_ text: String) {
    guard let turnID else { return steer(afterTurn: text) }
    requestCount += 1
    steered[StateValue("turn/steer \(requestCount)")] = text
    state.request(
      "turn/steer", ["threadId": threadID, "expectedTurnId": turnID, "input": Self.input(text)], number: requestCount)
  }

  package mutating func cancel() {
    isCancelled = true
    if let turnID { state.request("turn/interrupt", ["threadId": threadID, "turnId": turnID]) }
    for parameters in subagents.runningTurns {
      requestCount += 1
      state.request("turn/interrupt", parameters, number: requestCount)
    }
    if isWaiting { continueAfterTurn() }
  }

  package mutating func receive(_ message: StateValue) {
    let (method, parameters) = (message.at("method").string, message.at("params"))
    if method != "error" { state.progress += 1 }
    if let answered = state.answeredMethod(of: message) { return receiveResponse(message, to: answered) }
    if !message.at("id").isNull, !method.isEmpty { return answer(method, parameters, id: message.at("id")) }
    let thread = parameters.at("threadId").string
    switch method {
    case "thread/tokenUsage/updated": count(parameters)
    case "account/rateLimits/updated":
      let windows = ["primary", "secondary"].map { parameters.at("rateLimits", $0) }
      resetTime = windows.filter { $0.at("usedPercent").number ?? 0 >= 100 }.compactMap {
        $0.at("resetsAt").milliseconds
      }
      .max()
    case "item/started": receiveItem(parameters.at("item"), in: thread, isComplete: false)
    case "item/completed": receiveItem(parameters.at("item"), in: thread, isComplete: true)
    case "error":
      if parameters.at("willRetry") == true {
        state.retry = (parameters.at("error", "message").string, state.progress)
        isRetrying = true
      }
      state.add(.note, "Codex: \(parameters.at("error", "message").string)")
    case "turn/started" where thread != threadID.string: subagents.turnDidStart(parameters.at("turn", "id"), in: thread)
    case "turn/completed" where thread == threadID.string: turnDidEnd(parameters.at("turn"))
    case "turn/completed":
      subagents.turnDidEnd(parameters.at("turn"), in: thread)
      if isWaiting { continueAfterTurn() }
    default: break
    }
  }

  private mutating func receiveResponse(_ message: StateValue, to method: String) {
    let failure = message.at("error", "message").stringValue
    switch method {
    case "turn/steer":
      // The turn ended before the message arrived.
      guard let text = steered.removeValue(forKey: message.at("id")), failure != nil else { return }
      steer(afterTurn: text)
    case "turn/interrupt": break
    case _ where failure != nil: state.ending = .failed("rejected \(method): \(failure ?? "")")
    case "initialize":
      state.notify("initialized")
      state.request("config/read", ["cwd": StateValue(turn.folder), "includeLayers": true])
    case "config/read": openThread(disabling: unwantedServers(in: message.at("result")))
    case "thread/start", "thread/resume":
      state.conversation = Conversation(id: message.at("result", "thread", "id").string)
      startTurn()
    case "turn/start":
      turnID = message.at("result", "turn", "id")
      if isCancelled { return cancel() }
      for text in exchange(&unsent, with: []) { steer(text) }
    default: break
    }
  }

  /// The MCP servers in all of Codex's settings, except those that the command line or `--allow-mcp` names.
  private mutating func unwantedServers(in settings: StateValue) -> [String] {
    func servers(in layer: StateValue) -> [String] {
      layer.at("config", "mcp_servers").objectValue?.fields.map(\.name.string) ?? []
    }
    let all = servers(in: settings)
    for name in turn.allowedServers where name != Self.appsName && !all.contains(name) {
      state.add(.note, "Codex has no MCP server named \(name).")
    }
    let named = settings.at("layers").elements.filter { $0.at("name", "type") == "sessionFlags" }.flatMap(servers)
    return all.filter { !named.contains($0) && !turn.allowedServers.contains($0) }
  }

  private mutating func openThread(disabling servers: [String]) {
    let sandbox: StateValue =
      turn.isSandboxed || turn.permissions == .all
      ? "danger-full-access" : turn.permissions == .read ? "read-only" : "workspace-write"
    // With "untrusted", Codex asks before each command.
    let asks = turn.permissions == .edit
    var fields = StateObject.empty.setting("cwd", to: StateValue(turn.folder)).setting("sandbox", to: sandbox)
      .setting("approvalPolicy", to: asks ? "untrusted" : "never")
    if !servers.isEmpty {
      let disabled = servers.reduce(StateObject.empty) { $0.setting(UTF8String($1), to: ["enabled": false]) }
      fields = fields.setting("config", to: ["mcp_servers": .object(disabled)])
    }
    if let id = turn.conversation?.id {
      fields = fields.setting("threadId", to: StateValue(id)).setting("excludeTurns", to: true)
    }
    state.request(turn.conversation == nil ? "thread/start" : "thread/resume", .object(fields))
  }

  private mutating func steer(afterTurn text: String) {
    unsent.append(text)
    if isWaiting || state.ending == .finished { startTurn() }
  }

  private mutating func startTurn() {
    requestCount += 1
    state.ending = nil
    isWaiting = false
    let text = exchange(&unsent, with: []).joined(separator: "\n\n")
    state.request("turn/start", ["threadId": threadID, "input": Self.input(text)], number: requestCount)
  }

  private static func input(_ text: String) -> StateValue { [["type": "text", "text": StateValue(text)]] }

  /// Answers a request by Codex. Only reads, and edits inside the clone are granted.
  private mutating func answer(_ method: String, _ parameters: StateValue, id: StateValue) {
    switch method {
    case "item/fileChange/requestApproval"
    where turn.permissions == .edit && editsInClone.contains(parameters.at("itemId")):
      state.respond(to: id, with: ["decision": "accept"])
    // Codex has no other tool for reading. A reason means that it wants to leave its sandbox.
    case "item/commandExecution/requestApproval"
    where parameters.at("reason").isNull && ReadingCommand.isReading(parameters.at("command").string, in: turn.folder):
      state.respond(to: id, with: ["decision": "accept"])
    case "item/commandExecution/requestApproval", "item/fileChange/requestApproval":
      state.add(.denied, parameters.at("command").stringValue ?? "a change outside the clone")
      state.respond(to: id, with: ["decision": "decline"])
    default: state.respond(to: id, with: nil)
    }
  }

  /// A resumed thread repeats its old totals, and so does a call that failed. Only a change counts.
  private mutating func count(_ parameters: StateValue) {
    let (total, last) = (parameters.at("tokenUsage", "total"), parameters.at("tokenUsage", "last"))
    let thread = parameters.at("threadId").string
    guard reported.updateValue(total, forKey: thread) != total,
      thread != threadID.string || parameters.at("turnId") == turnID
    else { return }
    let (input, output) = (last.at("inputTokens").quantity, last.at("outputTokens").quantity)
    // A provider that reports no usage must not look free.
    guard input + output > 0 else { return }
    didRespond()
    let cost = price?.microdollars(
      input: input, cached: last.at("cachedInputTokens").quantity, written: last.at("cacheWriteInputTokens").quantity,
      output: output)
    state.usage = state.usage.adding(Usage(microdollars: cost, tokens: input + output))
  }

  private mutating func didRespond() {
    state.hasResponse = true
    isRetrying = false
  }

  private mutating func receiveItem(_ item: StateValue, in thread: String, isComplete: Bool) {
    let isMain = thread == threadID.string
    let endsMainCall = isMain && isComplete && !isWaiting
    let (call, result): (String, String)
    switch item.at("type").string {
    case "agentMessage" where isComplete:
      let text = item.at("text").string
      didRespond()
      if isMain { state.reply = text } else { subagents.record(text, from: thread) }
      return state.add(.text, text)
    case "agentMessage", "reasoning": return didRespond()
    case "subAgentActivity" where item.at("kind") == "started":
      return subagents.didSpawn(item.at("agentThreadId").string, name: item.at("agentPath").stringValue)
    case "collabAgentToolCall" where endsMainCall: return subagents.mainToolCallDidEnd()
    case "commandExecution":
      call = item.at("command").string
      result = item.at("aggregatedOutput").string
      let owner = isMain ? "session \(item.at("processId").string)" : "started by a subagent"
      background.commands[item.at("id").string] = isComplete ? nil : "\(owner): \(call)"
    case "fileChange":
      let paths = item.at("changes").elements.flatMap { [$0.at("path"), $0.at("kind", "move_path")] }
        .compactMap(\.stringValue)
      if paths.allSatisfy({ $0.hasPrefix(turn.folder + "/") && !$0.contains("/../") }) {
        editsInClone.insert(item.at("id"))
      }
      (call, result) = ("edit \(paths.joined(separator: ", "))", "")
    case "mcpToolCall":
      call = "\(item.at("tool").string) \(item.at("arguments").argumentText)"
      result = item.at("error", "message").stringValue ?? item.at("result").contentText
    default: return
    }
    didRespond()
    if endsMainCall { subagents.mainToolCallDidEnd() }
    if isComplete {
      state.runningTools.remove(item.at("id").string)
      state.add(.output, result)
    } else {
      state.runningTools.insert(item.at("id").string)
      state.add(.tool, call)
    }
  }

  private mutating func turnDidEnd(_ ended: StateValue) {
    turnID = nil
    state.expectsMore = !steered.isEmpty
    guard ended.at("status") == "completed" else { return state.ending = failure(ended.at("error")) }
    guard unsent.isEmpty || isCancelled else { return startTurn() }
    subagents.mainTurnDidEnd()
    background.noteRunningCommands()
    continueAfterTurn()
    if isWaiting { state.add(.note, "The agent has ended its turn. Waiting for its subagents.") }
  }

  /// Waits for the subagents, and then starts a follow-up turn or ends the dialogue.
  private mutating func continueAfterTurn() {
    isWaiting = subagents.areWorking && !isCancelled
    if isWaiting { return }
    let reports = subagents.takeReports()
    switch background.decide(reports: reports, isCancelled: isCancelled) {
    case .end(let ending): state.ending = ending
    case .followUp(let prompt):
      state.add(.note, prompt)
      unsent.append(prompt)
      startTurn()
    }
  }

  private func failure(_ error: StateValue) -> TurnEnding {
    let (text, info) = (error.at("message").string, error.at("codexErrorInfo"))
    // The information is a name, or an object with one field that has an HTTP status.
    let detail = info.objectValue?.fields.first
    let status = detail?.value.at("httpStatusCode").intValue
    let body = try? JSONParser().parse(Array(text.utf8))
    switch info.stringValue ?? detail?.name.string ?? "" {
    case _ where error.isNull: return .interrupted
    case _ where text.contains("Quota exceeded") || status == 402:
      return .needsUser("Codex's account has no credit; add credit, and run the command again")
    case "usageLimitExceeded": return .limitReached(until: resetTime)
    case let kind
    where kind == "unauthorized" || status == 401 || text.contains(/status 401|Missing environment variable/):
      return .needsUser("Codex cannot authenticate (\(text)); \(choice.loginAdvice)")
    case "modelNotFound": return .needsUser("Codex cannot use the model: \(text)")
    case "rateLimitExceeded", "serverOverloaded", "internalServerError", "flexUnavailable", "httpConnectionFailed",
      "responseStreamConnectionFailed", "responseStreamDisconnected", "responseTooManyFailedAttempts":
      return .unavailable(text)
    case "badRequest", "apiKeySpendLimitExceeded", "projectSpendLimitExceeded", "organizationSpendLimitExceeded":
      return .rejected(text)
    // Codex passes on the body of a response with the status 400.
    case _ where body != nil:
      return .rejected(body?.at("error", "message").stringValue ?? body?.at("detail").stringValue ?? text)
    case _ where isRetrying: return .unavailable(text)
    default: return .failed("ended with an error: \(text)")
    }
  }
}
