import ArgumentParser
import MoaiCRDT
import MoaiFlow

/// `moai-flow tasks`: what is to be done, and who is at it.
struct Tasks: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "tasks", abstract: "Add, claim, complete and list tasks.",
    discussion: """
      Refer to a task by its number, such as 12, by its name in a plan, or by its full ID. An agent that claims a task \
      receives a lease token, which it needs to finish the task.

      Example:
        moai-flow tasks add 'Add discount codes' --priority high
        moai-flow tasks plan PLAN.md
        moai-flow tasks list
        moai-flow tasks retry 12
      """,
    groupedSubcommands: [
      CommandGroup(
        name: "Planning",
        subcommands: [
          TasksList.self, TasksShow.self, TasksAdd.self, TasksPlan.self, TasksChange.self, TasksNote.self,
          TasksRetry.self,
          TasksUnassign.self, TasksCancel.self,
        ]),
      CommandGroup(
        name: "Worker",
        subcommands: [TasksClaim.self, TasksRenew.self, TasksComplete.self, TasksFail.self, TasksRelease.self]),
    ])
}

/// The token of a lease on the command line.
struct TokenArgument: ParsableArguments {
  @Argument(help: "The lease token from 'moai-flow tasks claim'.")
  var token: String

  func lease() throws(Failure) -> LeaseToken { try TokenArgument.lease(token) }

  static func lease(_ token: String) throws(Failure) -> LeaseToken {
    guard let lease = LeaseToken(token) else {
      throw Failure(
        .usage,
        "\(token.debugDescription) is not a lease token; use the token that 'moai-flow tasks claim' or 'tasks show' prints"
      )
    }
    return lease
  }
}

/// A task on the command line.
struct TaskArgument: ParsableArguments {
  @Argument(help: "The task's number, name or ID.")
  var id: String
}
