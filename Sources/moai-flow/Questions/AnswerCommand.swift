import ArgumentParser
import Foundation
import MoaiCRDT
import MoaiFlow

/// `moai-flow answer`: what a person says to an agent.
struct AnswerCommand: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "answer",
    abstract: "Answer an agent's question.",
    discussion: """
      The answer is recorded under your login name, or the name given with --agent. Only the first answer counts. The \
      agent is notified immediately.

      Example:
        moai-flow questions
        moai-flow answer 87ed4784f2c9795d-12 yes
      """)

  var folderUse: FolderUse { .finds }

  @Argument(help: "The question ID from 'moai-flow questions'.")
  var question: String

  @Argument(help: "One of the question's choices, or any text if it has no choices.")
  var answer: String

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    // This stops an agent that would helpfully approve its own change. It is not a security boundary.
    guard TargetOptions.value(nil, or: "MOAI_FLOW_RUN_ID") == nil else {
      throw Failure(.no, "only a person can answer a question, not a command that 'moai-flow run' started")
    }
    guard let id = QuestionID(question) else {
      throw Failure(
        .usage, "\(question.debugDescription) is not the id of a question; 'moai-flow questions' shows the ids")
    }
    let person: AgentID
    if let name = try target.agentName() {
      person = name
    } else {
      do { person = try AgentID(NSUserName()) } catch { person = try target.requiredAgentName() }
    }
    let answer = answer
    let status = try await target.writingSwarm { try await $0.questions(of: person).answer(id, answer) }
    if output.json { return try output.write(status.json) }
    try Terminal.write("answered \(status.agent)'s question as \(person)")
    if status.end?.isApplied == false {
      Terminal.note(
        """
        the write that \(status.agent) attached to the question was rejected: \
        \(status.end?.reason?.description ?? "")
        """)
    }
  }
}
