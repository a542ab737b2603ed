import MoaiFlow

/// Tells an absent user that a run has stopped. It is a question, because questions trigger notifications.
struct StopNotice: Sendable {
  private static let opening = "The run has stopped: "

  /// The name without a slot's suffix. It is the same in the next run, which withdraws the notice.
  let author: AgentID?
  private let connection: any SwarmConnection

  init(_ context: RunContext) {
    (author, connection) = (try? AgentID(context.project.settings.namePrefix), context.connection)
  }

  /// The run's result does not depend on the notice, so errors are ignored.
  func post(_ reason: String) async {
    guard let author else { return }
    let text =
      "\(StopNotice.opening)\(reason.harmless.prefix(bytes: 2_000)). Fix that, and start 'moai-flow run' again."
    _ = try? await QuestionDesk(connection: connection, agent: author).ask(Question(text, choices: ["ok"]))
  }

  func withdraw() async {
    guard let author, let page = try? await QuestionReader(connection: connection).list(open: true) else { return }
    for status in page.questions where status.agent == author && status.question.text.hasPrefix(StopNotice.opening) {
      _ = try? await QuestionDesk(connection: connection, agent: author).withdraw(status.id)
    }
  }
}
