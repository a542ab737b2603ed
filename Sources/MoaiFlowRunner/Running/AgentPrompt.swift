import MoaiCRDT
import MoaiFlow

/// The text that starts an agent's conversation. An agent that cannot resume one gets all of it in every round.
struct AgentPrompt: Sendable {
  let task: TaskStatus
  let dependencies: [TaskStatus]
  /// The saved work of the task's previous attempt.
  let earlierWork: ObjectID?
  let check: String
  /// Whether the agent is a coding-agent client, which has the swarm's tools and ends with a reply.
  let isClient: Bool

  /// - Parameter landedTitles: the titles of the commits that caused a conflict.
  func text(feedback: Feedback?, landedTitles: [String]) -> String {
    let sections =
      [description] + dependencies.map(AgentPrompt.result) + [notes, history, instructions]
      + [
        feedback.map { _ in "You have already worked on this task. To see your changes, run: git status; git diff HEAD"
        }
      ]
      + [feedback.map { text(of: $0, landedTitles: landedTitles) }]
    return sections.compactMap(\.self).joined(separator: "\n\n") + "\n"
  }

  private var description: String {
    let specification = task.record.specification
    var parts = ["# Task: \(specification.label)"]
    if isClient { parts.append("This is task \(task.record.number.map(String.init) ?? task.id.description).") }
    let details = specification.payload.stringValue ?? JSONWriter.text(specification.payload, style: .spaced)
    if details != specification.label, !specification.payload.isNull { parts.append(details) }
    if !specification.files.isEmpty {
      parts.append("Files: " + specification.files.map(\.description).joined(separator: ", "))
    }
    return parts.joined(separator: "\n\n")
  }

  private static func result(of dependency: TaskStatus) -> String {
    let result = dependency.record.result.map { $0.stringValue ?? JSONWriter.text($0, style: .spaced) } ?? "none"
    let excerpt = String(decoding: result.utf8.prefix(RunnerLimits.promptExcerpt), as: UTF8.self)
    return "## Completed dependency: \(dependency.record.specification.label)\n\nResult: \(excerpt)"
  }

  private var notes: String? {
    let notes = task.record.notes.map { "\($0.agent) wrote:\n\n\(AgentPrompt.indented($0.text))" }
    return notes.isEmpty ? nil : (["## Notes on this task"] + notes).joined(separator: "\n\n")
  }

  private var history: String? {
    let parts = [
      task.record.failures.last.map { "An earlier attempt failed: \($0.reason.string)" },
      earlierWork.map {
        "The work of an earlier attempt is saved. To see it, run: git diff \($0)^ \($0)\n"
          + "To continue from it, pipe that into 'git apply'."
      },
    ].compactMap(\.self)
    return parts.isEmpty ? nil : (["## Earlier attempts"] + parts).joined(separator: "\n\n")
  }

  private var instructions: String {
    """
    ## How to finish

    Change the files in the current folder, and then \(isClient ? "end your turn" : "exit"). You do not need to commit. Your changes land if this command \
    passes on a clean checkout:

    \(AgentPrompt.indented(check))

    If the task needs no change, \(noChangeInstruction).\(isClient ? AgentPrompt.toolInstructions : "")
    """
  }

  private var noChangeInstruction: String {
    isClient
      ? "end your reply with a line that starts with \(ClientAgent.noChangePrefix) and gives the reason"
      : "write the reason to the file that $MOAI_FLOW_NO_CHANGE_FILE names"
  }

  private static let toolInstructions = """


    You work unattended, in a private clone. The task is already claimed, and will be completed for you, whatever the \
    project's instructions say about claiming tasks or reserving files. With the swarm's tools, you can ask the user a \
    question (ask), add a follow-up task (task_add), leave a note on this task (task_note), and share state (state_set). \
    Ending your turn submits your work, so after a question, call wait until the answer arrives.
    """

  /// The part of a prompt that a resumed conversation needs.
  func text(of feedback: Feedback, landedTitles: [String]) -> String {
    func output(_ failure: CommandFailure) -> String {
      "It \(failure.summary). Its output ends with:\n\n"
        + AgentPrompt.indented(BoundedLog.excerpt(of: failure.log, bytes: RunnerLimits.promptExcerpt))
    }
    switch feedback {
    case .conflict(let files):
      let causes =
        landedTitles.isEmpty
        ? "" : "\n\nThese changes landed first:\n\n" + AgentPrompt.indented(landedTitles.joined(separator: "\n"))
      return """
        ## Resolve the merge conflicts

        Your changes are in the folder, merged with the changes that landed in the meantime. Keep the intent of both. \
        Remove the conflict markers from these files, or run 'git add' to keep a file that has none:

        \(AgentPrompt.indented(files.prefix(100).joined(separator: "\n")))\(causes)
        """
    case .checkFailed(let failure):
      return "## Fix the check\n\nYour changes are in the folder, merged with the target branch. The check failed. "
        + output(failure)
    case .hookFailed(let failure):
      return "## Fix the commit\n\nYour changes are in the folder. A commit hook rejected them. " + output(failure)
    case .noChanges:
      return "## No files were changed\n\nMake the change. If none is needed, \(noChangeInstruction)."
    case .rejected(let objection):
      return "## Address the review\n\nYour changes are in the folder. The reviewer asks for this:\n\n"
        + AgentPrompt.indented(objection)
    }
  }

  /// A Markdown code block that its contents cannot end.
  static func indented(_ text: String) -> String {
    text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).map { "    \($0)" }.joined(
      separator: "\n")
  }
}
