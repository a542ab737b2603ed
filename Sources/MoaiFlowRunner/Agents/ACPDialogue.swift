import MoaiCRDT
package import MoaiFlow
import MoaiFlowWorkspace

/// Drives an agent through version 1 of the Agent Client Protocol, without its file and terminal capabilities.
package struct ACPDialogue: Dialogue {
  private static let authenticationRequired: Int64 = -32_000

  package let command: [String]
  package var state = DialogueState()
  private let turn: AgentTurn
  private let choice: AgentChoice
  private let model: String?
  /// The variables that the tool server needs.
  private let serverEnvironment: [String: String]
  private var isPrompting = false
  private var isCancelled = false
  /// The texts that the agent has not received yet.
  private var unsent: [String]
  private var promptCount = 0
  /// The chunks of the message that the agent is writing.
  private var message = ""
  /// What is known about each running tool call, by its ID.
  private var calls: [String: StateObject] = [:]
  private var contextSize: Int64 = 0
  /// The session's cost as last reported, in millionths of a dollar.
  private var cost: Int64?

  package init(_ turn: AgentTurn, choice: AgentChoice, model: String?, serverEnvironment: [String: String]) {
    (self.turn, self.choice, self.model, self.serverEnvironment) = (turn, choice, model, serverEnvironment)
    (command, unsent) = (["/bin/sh", "-c", choice.text], [turn.prompt])
    cost = turn.conversation?.totals.microdollars
    state.request(
      "initialize",
      [
        "protocolVersion": 1, "clientInfo": ["name": "moai-flow", "version": StateValue(Release.version)],
        "clientCapabilities": ["fs": ["readTextFile": false, "writeTextFile": false], "terminal": false],
      ])
  }

  private var sessionID: StateValue { StateValue(state.conversation?.id ?? "") }

  /// The protocol cannot steer a turn, so the turn is cancelled and the message starts the next one.
  package mutating func steer(_ text: String) {
    if isPrompting, unsent.isEmpty { state.notify("session/cancel", ["sessionId": sessionID]) }
    unsent.append(text)
  }

  package mutating func cancel() {
    isCancelled = true
    if isPrompting { state.notify("session/cancel", ["sessionId": sessionID]) }
  }

  package mutating func receive(_ message: StateValue) {
    state.progress += 1
    let (method, id) = (message.at("method").string, message.at("id"))
    if let answered = state.answeredMethod(of: message) {
      if answered == "session/prompt" { isPrompting = false }
      endMessage()
      // Gemini can start a session with a key that it does not accept for loading one.
      if !message.at("error").isNull, ["session/load", "session/resume"].contains(answered) {
        return state.ending = .cannotResume
      }
      guard message.at("error").isNull else { return state.ending = failure(message.at("error")) }
      receiveResult(message.at("result"), of: answered)
    } else if !id.isNull, !method.isEmpty {
      state.respond(to: id, with: method == "session/request_permission" ? decide(message.at("params")) : nil)
    } else if method == "session/update", message.at("params", "update", "sessionUpdate") == "usage_update" {
      count(message.at("params", "update"))
    } else if method == "session/update", isPrompting {
      // Loading a session replays its history, which must not count again.
      receiveUpdate(message.at("params", "update"))
    }
  }

  private mutating func receiveResult(_ result: StateValue, of method: String) {
    switch method {
    case "initialize": openSession(result)
    case "session/new", "session/load", "session/resume":
      state.conversation = turn.conversation ?? Conversation(id: result.at("sessionId").string)
      guard let model else { return prompt() }
      guard let option = result.at("configOptions").elements.first(where: { $0.at("category") == "model" }) else {
        guard result.at("models").isNull else {
          return state.request("session/set_model", ["sessionId": sessionID, "modelId": StateValue(model)])
        }
        return state.ending = .needsUser("\(choice) offers no choice of model; remove --model")
      }
      state.request(
        "session/set_config_option", ["sessionId": sessionID, "configId": option.at("id"), "value": StateValue(model)])
    case "session/set_config_option", "session/set_model": prompt()
    case "session/prompt":
      (state.runningTools, calls, state.expectsMore) = ([], [:], state.usage != Usage())
      // Gemini reports its usage only here.
      let reported = ["input_tokens", "output_tokens"].reduce(0) {
        $0 + result.at("_meta", "quota", "token_count", $1).quantity
      }
      if reported > 0, contextSize == 0 { state.usage = state.usage.adding(Usage(microdollars: nil, tokens: reported)) }
      // Each other reason, such as a refusal, comes from the model.
      if result.at("stopReason") != "cancelled" { state.hasResponse = true }
      switch result.at("stopReason").string {
      case "end_turn" where !unsent.isEmpty && !isCancelled, "cancelled" where !unsent.isEmpty && !isCancelled: prompt()
      case "end_turn": state.ending = .finished
      case "max_turn_requests": state.ending = .failed("reached its turn limit")
      case "max_tokens": state.ending = .failed("reached its token limit")
      case "refusal": state.ending = .failed("refused the task")
      case let reason: state.ending = .failed("stopped for the reason '\(reason)'")
      }
    default: break
    }
  }

  private mutating func openSession(_ agent: StateValue) {
    guard agent.at("protocolVersion") == 1 else {
      return state.ending = .needsUser("\(choice) does not speak version 1 of the Agent Client Protocol")
    }
    let variables = serverEnvironment.sorted { $0.key < $1.key }.map { name, value -> StateValue in
      ["name": StateValue(name), "value": StateValue(value)]
    }
    let servers = turn.toolServer.prefix(1).map { program -> StateValue in
      [
        "name": "swarm", "command": StateValue(program), "args": StateValue(strings: turn.toolServer.dropFirst()),
        "env": .array(variables),
      ]
    }
    let fields = StateObject.empty.setting("cwd", to: StateValue(turn.folder)).setting(
      "mcpServers", to: .array(servers))
    guard let id = turn.conversation?.id else { return state.request("session/new", .object(fields)) }
    let canResume = !agent.at("agentCapabilities", "sessionCapabilities", "resume").isNull
    guard canResume || agent.at("agentCapabilities", "loadSession") == true else { return state.ending = .cannotResume }
    state.request(
      canResume ? "session/resume" : "session/load", .object(fields.setting("sessionId", to: StateValue(id))))
  }

  private mutating func prompt() {
    (isPrompting, promptCount) = (true, promptCount + 1)
    let text = StateValue(exchange(&unsent, with: []).joined(separator: "\n\n"))
    state.request(
      "session/prompt", ["sessionId": sessionID, "prompt": [["type": "text", "text": text]]], number: promptCount)
  }

  private mutating func receiveUpdate(_ update: StateValue) {
    switch update.at("sessionUpdate").string {
    case "agent_message_chunk":
      state.hasResponse = true
      message += update.at("content").contentText
      if message.utf8.count > RunnerLimits.transcriptEntry { endMessage() }
    case "agent_thought_chunk", "plan": state.hasResponse = true
    case "tool_call", "tool_call_update":
      endMessage()
      state.hasResponse = true
      let (id, call) = (update.at("toolCallId").string, merge(update))
      if state.runningTools.insert(id).inserted { state.add(.tool, Self.text(of: call)) }
      guard call.at("status") == "completed" || call.at("status") == "failed" else { return }
      state.add(.output, call.at("content").contentText)
      state.runningTools.remove(id)
      calls[id] = nil
    default: break
    }
  }

  private mutating func count(_ update: StateValue) {
    let size = update.at("used").quantity
    let total =
      update.at("cost", "currency") == "USD" ? update.at("cost", "amount").number.flatMap(Amount.microdollars) : nil
    defer { (contextSize, cost) = (size, total ?? cost) }
    if let total { state.conversation?.totals.microdollars = total }
    // An update before the prompt describes the loaded session.
    guard promptCount > 0 else { return }
    if !isPrompting { state.expectsMore = false }
    let growth = Usage(microdollars: total).since(Usage(microdollars: cost)).microdollars
    // The protocol reports only the size of the context. Each model call reads all of it, which gives an estimate.
    if growth ?? 0 > 0 { state.hasResponse = true }
    let isNewCall = growth ?? 0 > 0 || size != contextSize && state.hasResponse
    state.usage = state.usage.adding(Usage(microdollars: growth, tokens: isNewCall ? size : nil))
  }

  /// An update of a tool call has only the fields that changed.
  private mutating func merge(_ update: StateValue) -> StateValue {
    let id = update.at("toolCallId").string
    let fields = (update.objectValue?.fields ?? []).filter { !$0.value.isNull }
    calls[id] = fields.reduce(calls[id] ?? .empty) { $0.setting($1.name, to: $1.value) }
    return .object(calls[id] ?? .empty)
  }

  private static func text(of call: StateValue) -> String {
    "\(call.at("title").string) \(call.at("rawInput").argumentText)"
  }

  private mutating func endMessage() {
    guard !message.isEmpty else { return }
    state.reply = exchange(&message, with: "")
    state.add(.text, state.reply)
  }

  private mutating func decide(_ request: StateValue) -> StateValue {
    state.hasResponse = true
    let call = merge(request.at("toolCall"))
    let isAllowed = allows(call)
    if !isAllowed { state.add(.denied, Self.text(of: call)) }
    // A lasting grant could be stored in the user's configuration.
    let option = request.at("options").elements.first { $0.at("kind") == (isAllowed ? "allow_once" : "reject_once") }
    guard let option, !isCancelled, unsent.isEmpty else { return ["outcome": ["outcome": "cancelled"]] }
    // An agent need not announce a tool that it has asked for.
    if isAllowed, state.runningTools.insert(call.at("toolCallId").string).inserted {
      state.add(.tool, Self.text(of: call))
    }
    return ["outcome": ["outcome": "selected", "optionId": option.at("optionId")]]
  }

  private func allows(_ call: StateValue) -> Bool {
    let isInClone = call.at("locations").elements.allSatisfy { location in
      let path = location.at("path").string
      return !path.split(separator: "/").contains("..") && (!path.hasPrefix("/") || path.hasPrefix(turn.folder + "/"))
    }
    // The kind and the title are the agent's summary. A command is judged by its text, whatever they say.
    let command = call.at("rawInput", "command")
    let script = command.stringValue ?? command.elements.map { ShellWord.quoted($0.string) }.joined(separator: " ")
    return switch call.at("kind").string {
    case _ where turn.permissions == .all: true
    case "fetch", "switch_mode": false
    // An editor tool can name its operation in `command`, but it then also names a file.
    case let kind where kind == "execute" || !command.isNull && call.at("rawInput", "path").isNull:
      turn.mayRunCommands || ReadingCommand.isReading(script, in: turn.folder)
    case "read", "search", "think": true
    case "edit", "delete", "move": turn.permissions != .read && isInClone
    // The protocol does not say which server a tool belongs to, but agents put its name into the title.
    default: turn.permissions == .run || !turn.toolServer.isEmpty && call.at("title").string.contains("swarm")
    }
  }

  /// The protocol has a code only for authentication. Other errors are recognized by their text.
  private func failure(_ error: StateValue) -> TurnEnding {
    let text = error.at("message").string
    let details = (text + JSONWriter.text(error.at("data"))).lowercased()
    if error.at("code").intValue == Self.authenticationRequired || details.contains(/unauthorized|api key|\b401\b/) {
      return .needsUser("\(choice) cannot authenticate (\(text)); \(choice.loginAdvice)")
    }
    if details.contains(/billing|insufficient.(credit|quota|funds)|\b402\b/) {
      return .needsUser("the account of \(choice) has no credit (\(text)); add credit, and run the command again")
    }
    if details.contains(/(usage|rate).?limit|quota|\b429\b/) { return .limitReached(until: nil) }
    if details.contains(/overloaded|timed out|connection|\b5(00|02|03|04|29)\b/) { return .unavailable(text) }
    return .failed("ended with an error: \(text)")
  }
}
