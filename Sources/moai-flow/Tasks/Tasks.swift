import ArgumentParser
import MoaiCRDT
import MoaiFlow

/// `moai-flow tasks`: what is to be done, and who is at it.
struct Tasks: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "tasks", abstract: "Add, claim, complete and list tasks.",
    discussion: """
      An agent that claims a task receives a lease token, which proves that it holds the task. The token stops working \
      when the lease expires or another agent takes over the task.

      Example:
        moai-flow tasks add '{"review": "pull 7"}' --priority high --agent boss
        moai-flow tasks claim --lease 5m --wait 30s --agent worker-1
        moai-flow tasks complete TOKEN --result merged --agent worker-1
        moai-flow tasks list --watch
      """,
    subcommands: [
      TasksAdd.self, TasksPlan.self, TasksChange.self, TasksClaim.self, TasksRenew.self, TasksComplete.self,
      TasksFail.self, TasksRelease.self,
      TasksRequeue.self, TasksCancel.self, TasksList.self, TasksShow.self,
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
        .usage, "\(token.debugDescription) is not a lease token; use the token that 'moai-flow tasks claim' printed")
    }
    return lease
  }
}

/// A task on the command line.
struct TaskArgument: ParsableArguments {
  @Argument(help: "The task ID.")
  var id: String

  func task() throws(Failure) -> TaskID { try TaskArgument.task(id) }

  static func task(_ text: String) throws(Failure) -> TaskID {
    guard let task = TaskID(text) else {
      throw Failure(.usage, "\(text.debugDescription) is not the id of a task; 'moai-flow tasks list' shows the ids")
    }
    return task
  }
}
