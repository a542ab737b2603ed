import MoaiFlow
import MoaiFlowWorkspace

/// The part of a prompt that describes a task's plan.
struct PlanBrief: Sendable {
  let text: String

  /// Also puts the plan's files into the clone. Nil if the task is not from a plan file.
  init?(for task: TaskStatus, in clone: String, of attempt: Attempt) async throws {
    let state = attempt.state
    guard let plan = task.specification.plan,
      let context = try await state.read(PlanContext.key(of: plan), as: PlanContext.form).record
    else { return nil }
    let files = try await onThread { try PlanCopy(of: plan, in: attempt.project.slots).install(in: clone) }
    var name = task.specification.name
    if name == nil, let original = try await state.work(on: task.id)?.original {
      name = try await state.task(original)?.specification.name
    }
    let excerpt = context.excerpt(for: name ?? "", bytes: RunnerLimits.planExcerpt) ?? ""
    var parts = [
      "## The plan",
      "This task is one item of \(context.path.map { "the plan \($0.harmless)" } ?? "a plan"). The plan's goal and constraints apply to it. "
        + "Other agents do the other items, so do not start them or check off items, whatever the plan says.",
    ]
    if !excerpt.isEmpty { parts.append(AgentPrompt.indented(excerpt)) }
    if !files.isEmpty {
      parts += [
        "Read these copies of the plan's files for details:",
        AgentPrompt.indented(files.joined(separator: "\n").shortened(bytes: 4_000)),
      ]
    }
    text = parts.joined(separator: "\n\n")
  }
}
