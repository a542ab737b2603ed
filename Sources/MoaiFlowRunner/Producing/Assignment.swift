import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// A task, with what the swarm knows about its dependencies and its check.
struct Assignment: Sendable {
  struct Dependency: Sendable {
    let status: TaskStatus
    let result: WorkResult?

    /// The commit that the task's result names, if a runner has landed it.
    var commit: ObjectID? {
      guard let result = status.record.result, result["branch"] != nil, result.at("commit").string.isObjectID else {
        return nil
      }
      return result.at("commit").string
    }
  }

  /// How many tasks are read to find the code that a task needs.
  private static let dependencyLimit = 256

  let task: TaskStatus
  let check: String?
  /// A dependency without a commit is followed by its own dependencies.
  private(set) var dependencies: [Dependency] = []

  init(_ id: TaskID, of attempt: Attempt) async throws {
    let state = attempt.state
    guard let task = try await state.task(id) else { throw AttemptAborted(outcome: .leaseLost) }
    self.task = task
    check = try await TaskChecks(in: attempt.project.slots).command(for: task, in: state)
    var pending = task.specification.dependencies[...]
    var seen: Set<TaskID> = []
    while let id = pending.popFirst(), seen.count < Assignment.dependencyLimit {
      guard seen.insert(id).inserted, let status = try await state.task(id) else { continue }
      let work = try await state.work(on: id)
      if let copy = work?.copy, try await state.task(copy)?.record.state == .completed {
        pending.append(copy)
        continue
      }
      dependencies.append(Dependency(status: status, result: work?.result))
      if dependencies.last?.commit == nil { pending += status.specification.dependencies }
    }
  }

  /// Changes when the user edits the task or adds a note. Finished work then goes back to an agent.
  var instructions: String {
    let note = task.record.notes.last { !task.isOwnAgent($0.agent) }.map { "\($0.time) \($0.text)" }
    return SmallFile.name(
      for: [task.specification.label, JSONWriter.text(task.specification.payload), note ?? ""].joined(separator: "\0"))
  }

  func read(_ history: inout TargetHistory, of branch: String, using git: Git) throws -> TargetReading {
    var reading = TargetReading(tip: history.tip)
    reading.landed = try history.find(Trailer(task: task.id), using: git)?.holder
    for dependency in dependencies where reading.missingDependency == nil {
      guard let commit = dependency.commit else { continue }
      let landed = try history.find(Trailer(task: dependency.status.id), using: git)
      if let landed, !landed.isReverted,
        try !history.isUndone(landed, unlessBy: dependencies.compactMap(\.commit), using: git)
      {
        continue
      }
      let isKnown = try git.output(["cat-file", "-e", "\(commit)^"], allowing: 0...128).status == 0
      if landed == nil, isKnown,
        try git.isAncestor(commit, of: history.tip) || history.holder(of: commit, on: commit, using: git) != nil
      {
        continue
      }
      let name = "task \(dependency.status.reference) \(StateValue(dependency.status.specification.commitTitle).line)"
      let remedy = landed == nil ? "is not on \(branch); pull or merge that work" : "was reverted; land it again"
      reading.missingDependency =
        "the commit \(commit.abbreviated) of its dependency, \(name), \(remedy), or remove the dependency, and run again"
    }
    return reading
  }
}

extension TaskStatus {
  var reference: String { record.number.map(String.init) ?? id.description }

  /// Ends the name under which the task's agents use the swarm. It is the same in all attempts.
  static func agentSuffix(of task: TaskID, number: Int?) -> String {
    "-task-" + (number.map(String.init) ?? String(SmallFile.name(for: "\(task)").prefix(8)))
  }

  /// Whether the agent of another task has added this one.
  var isFollowUp: Bool { record.author.description.contains(/-task-[0-9a-f]+$/) }

  func isOwnAgent(_ agent: AgentID) -> Bool {
    agent.description.hasSuffix(TaskStatus.agentSuffix(of: id, number: record.number))
  }

  func hasAsked(_ question: QuestionStatus) -> Bool { isOwnAgent(question.agent) }
}
