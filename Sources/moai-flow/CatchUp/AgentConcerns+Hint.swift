import MoaiFlow

extension AgentConcerns {
  /// What a model reads that is woken by it: always the same words, and nothing that others wrote.
  var hint: String {
    let tools = ["catch_up", "task_claim", "reserve"].filter { tool in kinds.contains { $0.tool == tool } }
    return
      "Something concerns you in the swarm: \(kinds.map(\.words).joined(separator: ", ")). Call \(tools.joined(separator: ", then "))."
  }
}

extension AgentConcerns.Kind {
  /// Where the model finds it: what it could take has not happened to it, so that it is in no list of what it missed.
  fileprivate var tool: String {
    switch self {
    case .task: "task_claim"
    case .reservation: "reserve"
    case .message, .voteWanted, .decision, .outcome, .answer, .agent, .state: "catch_up"
    }
  }

  fileprivate var words: String {
    switch self {
    case .task: "a task that you can claim"
    case .message: "a message"
    case .voteWanted: "a request for your vote"
    case .decision: "a decision"
    case .outcome: "a finished task or a lost lease"
    case .answer: "an answer to your question"
    case .reservation: "a released reservation that you wanted"
    case .agent: "an agent that left or went offline"
    case .state: "a change to a value that you watch"
    }
  }
}
