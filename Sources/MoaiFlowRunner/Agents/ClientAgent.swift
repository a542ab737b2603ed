import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// Runs a coding-agent client, and connects its standard streams to a ``Dialogue``.
struct ClientAgent: AgentDriver {
  private static let serverFile = "servers.json"

  let choice: AgentChoice
  let settings: AgentSettings

  func run(_ turn: AgentTurn, with commands: CommandRunner) throws -> TurnResult {
    var commands = commands
    commands.environment = AgentEnvironment.filter(commands.environment, for: choice.kind, passing: settings.passed)
      .merging(turn.variables) { $1 }
    // Otherwise a turn can end while a subagent or a command still works, and half of the task would land.
    if choice.kind == .claude { commands.environment["CLAUDE_CODE_DISABLE_BACKGROUND_TASKS"] = "1" }
    // In an untrusted folder, Gemini starts no MCP server and reads no instructions.
    if choice.kind == .acp { commands.environment["GEMINI_CLI_TRUST_WORKSPACE"] = "true" }
    let login = ClientLogin(choice.kind, environment: commands.environment)
    commands.grants.variables = Set(commands.environment.keys)
    // An ACP agent keeps its own sessions in an allowed path.
    if turn.permissions == .read { commands.grants.writing = choice.kind == .acp ? .allowedPaths : .scratchOnly }
    let localTurn = try localized(turn, login: login, commands: &commands)
    defer { if localTurn.serverFile != nil { unlink(commands.slot.path(ClientAgent.serverFile)) } }
    var sharedLogin: SharedLogin?
    if let sandbox = commands.sandbox, let login {
      let home = ClientHome(for: login, in: sandbox, checkout: turn.folder)
      try home.prepare(&commands.grants, arguments: choice.text, allowedServers: localTurn.allowedServers)
      sharedLogin = home.makeSharedLogin()
      commands.grants.login = sharedLogin
    }
    defer { do { try sharedLogin?.end() } catch { commands.log?.add(.note, "The login was not saved: \(error)") } }
    var exchange = Exchange(
      dialogue: dialogue(for: localTurn, in: commands.environment), pipes: try MessagePipes(), cap: turn.cap,
      stall: settings.stall, log: commands.log, takesMessages: turn.takesMessages)
    var ending: TurnEnding
    do {
      try sharedLogin?.begin()
      let command = settings.wrapping(exchange.dialogue.command)
      let result = try commands.run(
        command, in: turn.folder, as: "agent", pipes: exchange.pipes.clientEnds, timeout: turn.timeout
      ) {
        sharedLogin?.step()
        return exchange.step()
      }
      exchange.drain()
      ending = exchange.ending ?? .failed(result.failure?.summary ?? "exited without a result")
      let isTimedOut = result.ending == .timedOut
      if isTimedOut, let failure = result.failure { ending = exchange.outage ?? .failed(failure.summary) }
      // Earlier turns can leave too little time for a response.
      if !exchange.dialogue.state.hasResponse, !(isTimedOut && turn.followsResponse) {
        ending = endingBeforeResponse(
          ending, turn, exchange.dialogue.state, wasStopped: isTimedOut || exchange.hasStalled, errors: result.log)
      }
      // Another client may have spent the refresh token a moment earlier.
      if case .needsUser(let advice) = ending, sharedLogin?.wasReplaced == true { ending = .unavailable(advice) }
    } catch let aborted as AttemptAborted {
      exchange.drain()
      ending = .aborted(aborted.outcome)
    }
    let state = exchange.dialogue.state
    // Without a response, the cost is zero and not unknown. Otherwise each probe would use up a reservation.
    let isFree = !state.hasResponse && ending != .finished && ending != .capReached
    return TurnResult(
      ending: ending, usage: isFree ? state.usage.adding(.zero) : state.usage, conversation: state.conversation,
      reply: state.reply, report: AgentReport(reply: state.reply), hasResponse: state.hasResponse)
  }

  /// The turn as the client sees it, with the user's local settings.
  private func localized(_ turn: AgentTurn, login: ClientLogin?, commands: inout CommandRunner) throws -> AgentTurn {
    var turn = turn
    turn.allowedServers = turn.permissions == .read ? [] : settings.allowedServers
    if choice.kind == .claude, let login {
      let rules = SmallFile.json("\(turn.project)/.claude/settings.local.json")?.at("permissions") ?? .null
      // No person can answer a prompt, so a rule that asks must deny. In a settings file, `/path` starts at the project.
      turn.deniedTools = ["deny", "ask"].flatMap { rules.at($0).elements }.map(\.string).flatMap { rule in
        [rule, rule.replacing("(/\(turn.project)/", with: "(./").replacing(/\(\/(?!\/)/, with: "(./")]
      }
      turn.localInstructions = SmallFile.text("\(turn.project)/CLAUDE.local.md")?.prefix(bytes: 64 << 10)
      turn.hasRefreshableLogin = login.isRefreshable
      turn.serverFile = try writeClaudeServers(of: turn, login: login, commands: &commands)
    }
    turn.isSandboxed = commands.sandbox != nil
    turn.folder = commands.sandbox?.root ?? FileKind.real(turn.folder) ?? turn.folder
    return turn
  }

  /// Returns the file's path for the client. A definition can contain a key, which must not be on the command line.
  private func writeClaudeServers(of turn: AgentTurn, login: ClientLogin, commands: inout CommandRunner) throws
    -> String?
  {
    guard !turn.allowedServers.isEmpty else { return nil }
    let servers = login.claudeServers(named: turn.allowedServers, project: turn.project)
    for name in turn.allowedServers where servers[name] == nil {
      commands.log?.add(.note, "Claude Code has no MCP server named \(name).")
    }
    let file = commands.slot.path(ClientAgent.serverFile)
    try PrivateFiles.write(JSONWriter.bytes(["mcpServers": .object(servers)]), to: file)
    let mount = Mount.readable(file, at: commands.sandbox == nil ? file : "/run/moai/\(ClientAgent.serverFile)")
    commands.grants.mounts.append(mount)
    return mount.target
  }

  /// A failure before the model's first response would happen to every task, whatever its message says.
  ///
  /// - Parameter wasStopped: whether the runner ended the client, because of `--stall` or `--timeout`.
  private func endingBeforeResponse(
    _ ending: TurnEnding, _ turn: AgentTurn, _ state: DialogueState, wasStopped: Bool, errors: String
  ) -> TurnEnding {
    let excerpt = BoundedLog.excerpt(of: errors, bytes: 600).oneLine(bytes: 300)
    switch ending {
    case .failed(let summary) where wasStopped: return .unanswered("\(choice) \(summary)")
    case .failed, .rejected:
      // The stored conversation may be the cause. A new one shows that.
      if turn.conversation != nil { return .cannotResume }
    default: break
    }
    guard case .failed(let summary) = ending else { return ending }
    let reason = excerpt.isEmpty ? "" : ": \(excerpt)"
    guard state.conversation == nil else { return .unanswered("\(choice) \(summary)\(reason)") }
    return .needsUser(CommandFailure(summary: summary, log: errors).text(about: "\(choice) did not start: it") + reason)
  }

  private func dialogue(for turn: AgentTurn, in environment: [String: String]) -> any Dialogue {
    switch choice.kind {
    case .claude:
      ClaudeDialogue(
        turn, choice: choice, model: settings.model, hasSandbox: settings.hasClaudeSandbox(in: environment))
    case .codex: CodexDialogue(turn, choice: choice, model: settings.model, price: settings.price)
    case .acp, .command:
      ACPDialogue(
        turn, choice: choice, model: settings.model,
        serverEnvironment: environment.filter { $0.key == "MOAI_FLOW_TOKEN" })
    }
  }
}

/// The loop of one turn: it passes messages on, and stops an agent that is silent or over its cap.
private struct Exchange: ~Copyable {
  var dialogue: any Dialogue
  var pipes: MessagePipes
  let cap: Amount?
  let stall: Duration
  let log: AttemptLog?
  let takesMessages: Bool
  var hasStalled = false
  var isOverCap = false
  var lastProgress = (count: 0, time: SuspendingClock.now)
  /// When the turn ended or was cancelled.
  var endedAt: SuspendingClock.Instant?

  /// Set while the client retries a request. Codex does that without end.
  var outage: TurnEnding? {
    dialogue.state.retry.flatMap { $0.progress == dialogue.state.progress ? .unavailable($0.error) : nil }
  }

  var ending: TurnEnding? {
    switch dialogue.state.ending {
    case _ where hasStalled: outage ?? .failed("was silent for longer than --stall")
    case .failed, nil: isOverCap ? .capReached : dialogue.state.ending
    case let ending?: ending
    }
  }

  /// Returns false if the client must be stopped.
  mutating func step() -> Bool {
    _ = receive(waiting: .milliseconds(50))
    let (now, state) = (SuspendingClock.now, dialogue.state)
    if state.progress != lastProgress.count { lastProgress = (state.progress, now) }
    if state.ending == nil, !isOverCap {
      endedAt = nil
      if let cap, state.usage[cap.unit] ?? 0 >= cap.value {
        isOverCap = true
        dialogue.cancel()
      } else if pipes.isOpen, takesMessages {
        for text in log?.takeMessages() ?? [] { dialogue.steer(text) }
      }
    } else {
      endedAt = endedAt ?? now
    }
    pipes.send(Swift.exchange(&dialogue.state.outgoing, with: []))
    if state.ending != nil, !state.expectsMore || now - (endedAt ?? now) > .milliseconds(500) { pipes.closeInput() }
    // A tool may be silent for a long time, for example during a build. Only --timeout limits that.
    if endedAt == nil, state.runningTools.isEmpty, now - lastProgress.time > stall { hasStalled = true }
    return !hasStalled && now - (endedAt ?? now) < RunnerLimits.stopGrace
  }

  /// Reads what the client wrote just before it ended.
  mutating func drain() {
    for _ in 0..<64 where !receive(waiting: .zero) { return }
  }

  /// Returns whether any output arrived.
  private mutating func receive(waiting limit: Duration) -> Bool {
    guard let lines = pipes.receive(waiting: limit) else { return false }
    let usage = dialogue.state.usage
    for line in lines {
      if let message = try? JSONParser().parse(line) {
        dialogue.receive(message)
      } else {
        // The transcript cuts the line after it has redacted it.
        dialogue.state.add(.output, String(decoding: line.prefix(2 * RunnerLimits.transcriptEntry), as: UTF8.self))
      }
    }
    for entry in Swift.exchange(&dialogue.state.entries, with: []) { log?.add(entry.kind, entry.text) }
    if dialogue.state.usage != usage { log?.showRunning(dialogue.state.usage) }
    return true
  }
}
