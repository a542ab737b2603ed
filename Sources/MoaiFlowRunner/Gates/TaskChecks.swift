import Foundation
import MoaiCRDT
package import MoaiFlow
package import MoaiFlowWorkspace

/// The tasks' own checks, from the plan files that the user has passed on this machine.
///
/// A check runs as the user, and agents can edit tasks and shared state. The commands are therefore private files. The
/// swarm has only their digests, so that a runner without the plan file stops instead of skipping a check.
package struct TaskChecks: Sendable {
  private static let form = JSONRecord<StateObject>(.field("digests", { @Sendable in $0 }, .object)) { $0 }

  private let folder: String

  package init(in slots: SlotFolder) { folder = PathName.of("checks", in: slots.path) }

  private func file(ofTask name: String, in plan: String) -> String {
    PathName.of(SmallFile.name(for: "\(plan)/\(name)"), in: folder)
  }
  private static func key(of plan: String) -> String { "runner/checks/\(plan)" }

  /// Call this before the import, because a runner may claim a new task at once. Call it again afterwards, which ties
  /// each check to its task's ID, so that renaming the task does not remove the check.
  package func store(from plan: PlanImport) throws {
    for row in plan.rows {
      let files =
        [file(ofTask: row.item.name, in: plan.name)] + (row.task.map { [PathName.of("\($0.id)", in: folder)] } ?? [])
      for file in files {
        if let check = row.item.check {
          try PrivateFiles.write(check.utf8, to: file)
        } else {
          try PrivateFiles.remove(file)
        }
      }
    }
  }

  /// Tells all runners which tasks of the plan have a check.
  package static func announce(_ plan: PlanImport, in state: RunnerState, by agent: AgentID) async throws {
    try await state.update(key(of: plan.name), as: form, initial: .empty, by: agent) { digests in
      digests = plan.rows.reduce(.empty) { digests, row in
        row.item.check.map { digests.setting(UTF8String(row.item.name), to: StateValue(SmallFile.name(for: $0))) }
          ?? digests
      }
    }
  }

  /// Nil if the task has no check.
  func command(for task: TaskStatus, in state: RunnerState) async throws -> String? {
    if let command = try await ownCommand(of: task, in: state) { return command }
    guard let id = try await state.work(on: task.id)?.original, let original = try await state.task(id) else {
      return nil
    }
    return try await ownCommand(of: original, in: state)
  }

  private func ownCommand(of task: TaskStatus, in state: RunnerState) async throws -> String? {
    let byID = SmallFile.text(PathName.of("\(task.id)", in: folder))
    guard let plan = task.specification.plan, let name = task.specification.name,
      let digest = try await state.read(TaskChecks.key(of: plan), as: TaskChecks.form).record?[name]
    else { return byID }
    guard let command = byID ?? SmallFile.text(file(ofTask: name, in: plan)),
      SmallFile.name(for: command) == digest.string
    else {
      throw WorkspaceError(
        .refused,
        "task \(task.reference) has its own check, which is only read from a plan file that you pass; pass the file of the plan '\(plan)' to 'moai-flow run'"
      )
    }
    return command
  }
}
