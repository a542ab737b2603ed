import MoaiCRDT

/// Appends one command that needs no planning, at most once under its ID.
///
/// A retry with the same ID appends nothing and gets the first outcome. A refusal is thrown.
struct CommandOperation<Answer: Sendable>: LocalOperation {
  typealias Read = @Sendable (Outcome, SwarmMachine) -> Answer?

  private let author: AgentID
  private let via: AgentID?
  private let id: CommandID
  private let command: @Sendable (Epoch) -> Command
  private let read: Read
  private let choices: Entry.Choices

  var agent: AgentID? { author }

  /// - Parameter read: builds the result from an outcome of this command. Nil is a programming error.
  init(
    by author: AgentID, via: AgentID?, id: CommandID, choices: Entry.Choices = [],
    command: @escaping @Sendable (Epoch) -> Command,
    read: @escaping Read
  ) {
    (self.author, self.via, self.id, self.command, self.read) = (author, via, id, command, read)
    self.choices = choices
  }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<Answer>
  {
    switch event {
    case .applied(let aftermath): return try finish(aftermath.outcome, in: swarm)
    case .failed(let error): throw error
    case .begun, .read, .woken, .timedOut, .abandoned: break
    }
    if let stopped = swarm.stopped { throw stopped }
    let entry = entry(in: swarm)
    if let first = swarm.core.outcome(of: id, by: author, requestHash: entry.requestHash) {
      return try finish(first, in: swarm)
    }
    return .append(entry)
  }

  func entry(in swarm: borrowing SwarmMachine) -> Entry {
    // The hash covers the epoch. A retry of a command from before a restore must use the epoch of that time.
    let command = command(swarm.epoch(of: id, by: author))
    var writer = ByteWriter()
    command.untraced.encode(into: &writer)
    // Stored outcomes have this hash, so the number cannot change.
    if choices.contains(.prunesDeadTasks) { writer.varint(5) }
    return Entry(
      author: author, via: via, id: id, requestHash: writer.bytes.stableHash, action: Entry.Action(command),
      choices: choices)
  }

  private func finish(_ outcome: Outcome, in swarm: SwarmMachine) throws(SwarmError) -> OperationStep<Answer> {
    _ = try outcome.accepted()
    guard let answer = read(outcome, swarm) else { preconditionFailure("a command gets an outcome of its own kind") }
    return .done(answer)
  }
}
