import Foundation
import MoaiFlow
import MoaiFlowClient
import MoaiFlowRunner

/// Lets the user answer the runner's questions in the terminal of the run.
enum TypedAnswers {
  /// Reads standard input until the process exits. Does nothing without a terminal or in a background job.
  static func start(for progress: RunProgress, in swarm: HubSwarm, by person: AgentID?) {
    guard let person, Terminal.isInteractive, tcgetpgrp(STDIN_FILENO) == getpgrp() else { return }
    // A job that is moved to the background then gets an error when it reads, instead of being suspended.
    signal(SIGTTIN, SIG_IGN)
    progress.acceptsTypedAnswers = true
    Thread.detachNewThread {
      while let line = readLine() {
        let (answer, questions) = (line.trimmingCharacters(in: .whitespaces), progress.openQuestions)
        guard !answer.isEmpty, let question = questions.first else { continue }
        guard questions.count == 1 else {
          progress.note("Several questions are open. Answer with 'moai-flow answer' or on the dashboard.")
          continue
        }
        Task {
          do { try await swarm.questions(of: person).answer(question, loosely: answer) } catch {
            progress.note(Failure(error).message)
          }
        }
      }
    }
  }
}
