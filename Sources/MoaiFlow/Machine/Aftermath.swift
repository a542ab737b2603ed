import MoaiCRDT

/// What became of a command, with what it was about as its entry left it.
///
/// Both come from one step: nothing that others write later, however soon, stands in it. Who performs a command and reads
/// afterwards may be shown another's value as the result of his own write.
public struct Aftermath: Sendable, Hashable {
  package let outcome: Outcome
  /// Of each key that was written, in the order of the writes, its reading; of a task, a proposal or an agent that came
  /// into being, how it is; of settings, where the swarm stands and the settings. Empty for anything else, and for a
  /// refusal.
  ///
  /// Of a command that is repeated: as its first entry left it. Nil: history does not reach back to that any more.
  package let answers: [Answer]?

  package init(outcome: Outcome, answers: [Answer]?) {
    self.outcome = outcome
    self.answers = answers
  }
}

extension SwarmConnection {
  /// Looks after the command, and so may see what others have written since: for connections that cannot do better.
  public func performAndLook(_ request: Request) async throws(SwarmError) -> Aftermath {
    try await performThenLook(request)
  }

  package func performThenLook(_ request: Request) async throws(SwarmError) -> Aftermath {
    let outcome = try await perform(request)
    var answers: [Answer] = []
    switch outcome.result {
    case .state(let state):
      for key in state.keys { answers.append(try await answer(.value(key.key, at: nil))) }
    case .settings: answers = [try await answer(.status), try await answer(.settings)]
    case .agent(.registered):
      if case .agent(let command) = request.body { answers = [try await answer(.agent(command.agent))] }
    case .task(.created(let task, _)): answers = [try await answer(.task(task, waiting: .zero))]
    case .consensus(.proposed(let proposal)): answers = [try await answer(.proposal(proposal, waiting: .zero))]
    default: break
    }
    return Aftermath(outcome: outcome, answers: answers)
  }
}

extension Aftermath {
  init(_ outcome: Outcome, _ answers: [Answer]?) { self.init(outcome: outcome, answers: answers) }
}

extension SwarmMachine {
  /// What a command was about: as it is now, or in a past state that has its entry.
  ///
  /// - Parameter agent: whom it registered, if it did.
  func answers(about agent: AgentID?, _ outcome: Outcome, in past: SwarmState? = nil) -> [Answer] {
    if case .state(let written) = outcome.result {
      let cursor = Cursor(epoch: epoch, revision: outcome.revision)
      return written.keys.map { key in
        // Most commands come here, so the state is not handed around.
        guard let past else {
          return .value(core.state.reading(of: key.key, agents: core.agents, cursor: cursor))
        }
        return .value(past.state.reading(of: key.key, agents: past.agents, cursor: cursor))
      }
    }
    guard let past else { return answers(about: agent, outcome.result, from: core) }
    return answers(about: agent, outcome.result, from: past)
  }

  private func answers(about agent: AgentID?, _ result: Outcome.Result, from state: borrowing SwarmState) -> [Answer] {
    switch result {
    case .settings:
      return [.status(status(in: state)), .settings(state.settings.settings, revision: state.revision)]
    case .agent(.registered):
      return agent.map { [.agent(agentStatus(of: $0, in: state))] } ?? []
    case .task(.created(let task, _)): return [.task(state.tasks[task].map { TaskStatus(id: task, record: $0) })]
    case .consensus(.proposed(let id)):
      return [.proposal(state.proposals[id].map { ProposalStatus(id: id, record: $0) })]
    default: return []
    }
  }
}

extension Answer {
  /// Whether what it shows is as it was at a revision. What is not there any more may have been there then.
  func isUnchanged(since revision: Revision) -> Bool {
    switch self {
    case .value(let reading?): reading.revision <= revision
    case .task(let task?): task.record.revision <= revision
    case .proposal(let proposal?): proposal.record.revision <= revision
    case .agent(let agent?): agent.revision <= revision
    default: false
    }
  }
}

extension Command {
  /// Whose registration it is about.
  var agent: AgentID? { if case .agent(let command) = self { command.agent } else { nil } }
}

extension Request.Body {
  /// Whose registration it is about.
  var agent: AgentID? { if case .agent(let command) = self { command.agent } else { nil } }
}
