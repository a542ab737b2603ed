/// Answers or withdraws a question. The result is nil if the question is no longer kept.
///
/// An answer that approves a change needs a plan. See ``Swarm/approve(_:shownChange:)``.
struct EndQuestionOperation: LocalOperation {
  private(set) var command: CommandOperation<QuestionStatus?>

  var agent: AgentID? { command.agent }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError)
    -> OperationStep<Attempt<QuestionStatus?>>
  {
    if case .applied(let aftermath) = event, case .needsPlan = Attempt(aftermath) { return .done(.needsPlan) }
    switch try command.step(event, in: &swarm) {
    case .done(let status): return .done(.decided(status))
    case .append(let entry, _):
      return swarm.core.approval(by: entry) == nil ? .append(entry) : .done(.needsPlan)
    case .find, .read, .wait: preconditionFailure("a command only appends its entry")
    }
  }
}
