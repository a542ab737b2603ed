import ArgumentParser
import MoaiFlow

/// `moai-flow wait`: ends when something concerns an agent, and so wakes whoever waits for that.
struct WaitCommand: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "wait",
    abstract: "Wait until something needs an agent's attention.",
    discussion: """
      Waits for a claimable task, a message, a request to vote, a decision, a finished task, a person's answer, or the \
      release of something that the agent tried to reserve. Prints one line that describes the event, or exits with 1 \
      on timeout. The line contains no text from other agents or people, so you can pass it directly to a model.

      If a coding agent's client supports background commands, run this command in the background. The agent wakes \
      when the command exits, and waiting uses no model calls.

      Events that the agent has not handled also end the next wait. To wait only for new events, pass the previous \
      cursor to --since. Without a hub, a claimable task still ends every wait.

      Example:
        moai-flow wait --agent ann --for 10m && echo "check your messages"
        since=
        while news=$(moai-flow wait --since "$since" --json --agent ann); do
          since=$(echo "$news" | jq -r .cursor)
          moai-flow catch-up --read --agent ann
        done
      """)

  var folderUse: FolderUse { .finds }

  @Option(name: .customLong("for"), help: "How long to wait: up to 24h.")
  var limit = "24h"

  @Option(help: "Also wait for changes to keys with this prefix.")
  var key: String?

  @Option(help: "Ignore events up to this cursor from the previous wait. An empty string includes all events.")
  var since: String?

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let agent = try target.requiredAgentName()
    let limit = try DurationText.duration(limit, of: "--for")
    let (key, since) = (key, try cursor())
    let found: AgentConcerns? = try await target.attempting(
      for: limit,
      due: { swarm, begun in
        let mail = try await Inbox.nextVisible(swarm.messages(of: agent), after: begun)
        return [try await swarm.nextEvent(after: begun), mail].compactMap { $0 }.min()
      }
    ) { swarm, wait in
      try await swarm.endWhatIsOver()
      let concerns = try await swarm.presence(of: agent).concerns(
        since: since, key: key, includingEvents: output.json, waiting: wait)
      return concerns.kinds.isEmpty ? nil : concerns
    }
    guard let found else { throw Failure(.no, "nothing needs the attention of \(agent) yet") }
    if output.json { return try output.write(found.json) }
    try Terminal.write(found.hint)
    Terminal.note("next time --since \(found.cursor)")
  }

  private func cursor() throws(Failure) -> Cursor? {
    guard let since, !since.isEmpty else { return nil }
    guard let cursor = Cursor(since) else {
      throw Failure(.usage, "--since must be a cursor printed by 'moai-flow wait', not \(since.debugDescription)")
    }
    return cursor
  }
}
