import ArgumentParser
import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// `moai-flow hook`: the commands that coding agents run during a session. No error here may stop the session.
struct HookCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "hook",
    abstract: "Run a coding agent's session hook.",
    discussion: """
      'moai-flow init' writes these commands into each client's configuration. The client describes its session on \
      standard input. session-start prints what the agent has missed. after-tool reports new messages, lost leases and \
      changes to reserved files. session-end releases the agent's tasks and reservations. idle waits for news and then \
      wakes the session. Errors go to standard error, and the exit code is 0.

      Example:
        echo '{"session_id": "8f14e45f"}' |
          moai-flow hook session-start --client claude
      """, shouldDisplay: false)

  @Argument(help: "session-start, after-tool, session-end or idle.")
  var moment: HookMoment

  @Option(help: "The client that runs the hook: \(CodingAgent.names).")
  var client: String

  /// Set in the background process that the idle hook starts.
  @Flag(help: .hidden)
  var beside = false

  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    guard let client = CodingAgent.all.first(where: { $0.name == client }) else {
      throw Failure(.usage, "--client: \(client) is not known; run 'moai-flow init' to rewrite the hooks")
    }
    // Standard error of the idle hook is the text that wakes the model.
    if moment == .idle { Terminal.leaveOutNotes() }
    var silence = HookInput([:], declared: client.kind).context(nil, event: "")
    do {
      let input = try HookChannel.readInput(declared: client.kind)
      silence = input.context(nil, event: "")
      if moment != .idle {
        HookChannel.startTimeout { [silence] in
          Terminal.writeError("moai-flow: timed out waiting for the swarm")
          return silence
        }
      }
      // Cursor also runs Claude Code's hooks, but does not show their output to the model.
      if input.client != .cursor || client.kind == .cursor { try await run(HookSession(input, target), of: client) }
    } catch {
      Terminal.writeError("moai-flow: \(Failure(error).message)")
    }
    try HookChannel.respond(silence)
  }

  private func run(_ session: HookSession, of client: CodingAgent) async throws {
    let input = session.input
    switch moment {
    case .sessionStart:
      try await SessionStart(session: session).run { try HookChannel.respond(input.context($0, event: "SessionStart")) }
    case .afterTool:
      try await AfterTool(session).run { try HookChannel.respond(input.context($0, event: "PostToolUse")) }
    case .sessionEnd: try await session.end()
    case .idle: try await waitWhileIdle(session, of: client)
    }
  }

  private func waitWhileIdle(_ session: HookSession, of client: CodingAgent) async throws {
    guard session.client.canBeWoken(ProcessInfo.processInfo.environment), let agent = session.identity.agent,
      try await session.hasSwarms
    else { return }
    let watch = SessionWatch(agent: agent, target: target, registry: session.registry)
    guard let wake = client.wake else {
      // Claude Code runs this hook in the background, and wakes the session on exit code 2.
      if try await watch.run({ Terminal.writeError($0) }) { Foundation.exit(2) }
      return
    }
    guard let id = session.client.id else { return }
    guard beside else { return try continueInBackground(session.input, as: agent) }
    _ = try await watch.run { text in
      let command = wake(id, text)
      let status = try ChildProcess.run(command, timeout: .seconds(60)).status
      guard status == 0 else {
        throw Failure(
          .engine,
          "cannot wake the idle agent \(agent): '\(command[0]) \(command[1])' exited with status \(status); send the agent a prompt yourself"
        )
      }
    }
  }

  /// Runs this hook again as a process that the client does not wait for.
  private func continueInBackground(_ input: HookInput, as agent: AgentID) throws {
    var options = ChildProcess.Options()
    options.isDetached = true
    options.input = JSONWriter.bytes([
      "session_id": input.sessionID.map { StateValue($0) } ?? .null,
      "cwd": input.projectFolder.map { StateValue($0) } ?? .null,
    ])
    let arguments = CommandLine.arguments.dropFirst() + ["--beside", "--agent", "\(agent)"]
    _ = try ChildProcess([CurrentProgram.launchPath] + arguments, options)
  }
}

extension HookMoment: ExpressibleByArgument {}
