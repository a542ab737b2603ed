import ArgumentParser
import MoaiCRDT
import MoaiFlow

/// `moai-flow send`: mail to an agent.
struct Send: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "send", abstract: "Send a message and print its ID.",
    discussion: """
      The message stays in the recipient's mailbox until it is acknowledged.

      Example:
        moai-flow send worker-1 '{"please": "stop"}' --agent boss
        moai-flow send '*' 'the build is green' --agent ci
        moai-flow send worker-1 'how many?' --reply-within 30s --agent boss
      """)

  /// In a new folder there is nobody to read it.
  var folderUse: FolderUse { .finds }

  @Argument(help: "The recipient, or * for all registered agents.")
  var to: String

  @Argument(help: "The message body. JSON or plain text. Use - to read JSON from standard input.")
  var body: String

  @Flag(help: "Treat the value as plain text, even if it looks like JSON.")
  var string = false

  @Flag(help: "Route the message through the topology and include its path. Failed agents do not receive it.")
  var routed = false

  @Option(help: "The ID of the message to reply to.")
  var replyTo: String?

  @Option(help: "Wait up to this long for a reply, and print it.")
  var replyWithin: String?

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let agent = try target.requiredAgentName()
    let body = try StateValue(prose: body, named: "BODY", isText: string)
    if let replyWithin {
      guard to != "*" else { throw Failure(.usage, "--reply-within needs a single recipient; replace * with a name") }
      guard replyTo == nil else { throw Failure(.usage, "--reply-within cannot be combined with --reply-to") }
      let reply = try await ask(agent, body, try DurationText.milliseconds(replyWithin, of: "--reply-within"))
      guard let reply else { throw Failure(.no, "\(to) did not reply within \(replyWithin)") }
      return try Inbox.show([reply], output)
    }
    let message = OutgoingMessage(
      to: to == "*" ? .everyone : .agent(try AgentID(to)), body, replyTo: try replyTo.map { try Inbox.id($0) },
      isRouted: routed)
    let id = try await target.writingSwarm { try await $0.messages(of: agent).send(message) }
    if output.json { return try output.write(["id": .string(.init(id.description))]) }
    try Terminal.write("\(id)")
  }

  /// Asks, and waits for the answer; in a folder without holding it, so that somebody can answer.
  private func ask(_ agent: AgentID, _ body: StateValue, _ limit: Int64) async throws -> Message? {
    let message = OutgoingMessage(
      to: .agent(try AgentID(to)), body, replyWithinMilliseconds: max(1, limit), isRouted: routed)
    let request = try await target.writingSwarm { try await $0.messages(of: agent).send(message) }
    return try await target.attempting(
      for: .milliseconds(limit), due: { _, _ in nil }
    ) { swarm, wait in
      let queue = swarm.messages(of: agent)
      guard let reply = try await queue.receive(1, replyTo: request, waiting: wait).first else { return nil }
      try await queue.acknowledge([reply.id])
      return reply
    }
  }
}
