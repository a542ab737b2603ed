import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// Has an agent draft a plan for a goal, until a person approves it.
package final class Planner: Sendable {
  private static let fileName = "moai-plan.md"
  /// How often a person may ask for another draft.
  private static let revisionLimit = 10

  private let context: RunContext
  private var stop: StopSignal { context.run.stop }

  package init(_ context: RunContext) { self.context = context }

  /// Returns the path of the approved plan. The person may have edited the file before approving it.
  package func plan(for goal: String) async throws -> String {
    let (project, account) = (context.project, context.accounts[0])
    let worker = try await Worker(in: project, connection: context.connection, stop: stop)
    var log: AttemptLog?
    do {
      let opened = try context.newLog(title: "Plan: \(goal.oneLine(bytes: 100))", by: account, on: worker)
      log = opened
      let controls = Task { await RunControl.serve(opened, on: worker, stop: stop) }
      defer { controls.cancel() }
      let path = try await approvedPlan(for: goal, on: worker, log: opened)
      opened.finish(.completed, outcome: "the plan was approved")
      try? await context.run.update { $0.planningCost = opened.record.cost }
      await worker.leave()
      return path
    } catch {
      let outcome = (error as? AttemptAborted)?.outcome
      log?.finish(outcome?.phase ?? .failed, outcome: outcome?.description ?? "\(error)")
      await worker.leave()
      throw outcome.map { WorkspaceError(.refused, "the planning agent did not produce a plan (\($0))") } ?? error
    }
  }

  private func approvedPlan(for goal: String, on worker: Worker, log: AttemptLog) async throws -> String {
    let project = context.project
    var commands = project.commands(in: worker.slot, logName: "plan", stop: stop)
    commands.log = log
    let checkout = Checkout(named: "review", in: worker.slot, of: project)
    try await onThread {
      let tip = try project.target.tip(using: project.git(in: worker.slot))
      try checkout.reset(to: tip, head: tip, deleting: .everything(except: []))
      try PrivateFiles.remove(PathName.of(Planner.fileName, in: checkout.folder))
    }
    var call = AgentCall(
      context.accounts[0], in: checkout.folder, permissions: project.settings.agents.permissions, task: nil, on: worker,
      context: context)
    call.template.variables["MOAI_FLOW_PLAN_FILE"] = Planner.fileName
    let path = "\(context.access.runs.path)/\(log.id)/plan.md"
    var request: String?
    for _ in 0...Planner.revisionLimit {
      log.enter(.planning)
      let text = try await draft(goal, changing: request, by: &call, with: commands)
      try PrivateFiles.write(text.utf8, to: path)
      for line in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline) {
        context.progress.note("  \(line)")
      }
      log.add(.text, text)
      log.enter(.waitingForApproval)
      let question =
        "The plan for '\(goal.oneLine(bytes: 200))' is in \(path), where you can edit it. "
        + "Say yes to run it, no to give up, or what the agent must change."
      let answer = try await PersonDesk(for: worker, stop: stop, progress: context.progress).ask(question, choices: [])
      if answer?.means("no") == true { context.run.interrupt() }
      guard let answer, !answer.means("no") else { break }
      if answer.means("yes") { return path }
      try PrivateFiles.write(SmallFile.read(path) ?? [], to: PathName.of(Planner.fileName, in: checkout.folder))
      request = "The user has read \(Planner.fileName), and asks for this change:\n\n\(AgentPrompt.indented(answer))"
    }
    throw AttemptAborted(outcome: .failed("the draft in \(path) was not approved", mayRetry: false))
  }

  /// Returns a valid plan with at least one open task.
  private func draft(_ goal: String, changing request: String?, by call: inout AgentCall, with commands: CommandRunner)
    async throws -> String
  {
    var (request, problem) = (request, "")
    let documents = try copyDocuments(namedIn: goal, to: call.template.folder)
    for _ in 0...context.project.settings.rounds {
      let prompt = [Planner.prompt(for: goal, check: context.project.settings.check), documents, request].compactMap(
        \.self)
      _ = try await call.runWaiting(prompt.joined(separator: "\n"), followUp: request, as: "the agent", with: commands)
      let text = context.redactor.redact(
        PrivateFiles.text(PathName.of(Planner.fileName, in: call.template.folder)) ?? "")
      do {
        if try PlanDocument.parse(text).items.contains(where: \.isOpen) { return text }
        problem = "all its items are checked"
      } catch {
        problem = "\(error)"
      }
      request = "\(Planner.fileName) is not a valid plan: \(problem). Correct the file."
    }
    throw AttemptAborted(outcome: .failed("the agent wrote no valid plan: \(problem)", mayRetry: false))
  }

  /// A goal can name a plan that the clone lacks, because it is uncommitted. Returns a sentence for the prompt.
  private func copyDocuments(namedIn goal: String, to clone: String) throws -> String? {
    let names = goal.split { $0.isWhitespace || "`'\",".contains($0) }.map { $0.hasSuffix(".") ? $0.dropLast() : $0 }
    let copies = try names.filter { $0.hasSuffix(".md") }.prefix(10).enumerated().compactMap {
      number, name -> String? in
      let copy = "\(PlanCopy.folderInClone)/\(number + 1).md"
      guard let bytes = SmallFile.read(String(name)), PrivateFiles.isInside(PathName.of(copy, in: clone), of: clone)
      else { return nil }
      try PrivateFiles.write(bytes, to: PathName.of(copy, in: clone))
      return "The current text of \(name) is in \(copy)\n"
    }
    return copies.isEmpty ? nil : copies.joined()
  }

  private static func prompt(for goal: String, check: String) -> String {
    """
    # Write a plan

    Study the project in the current folder, and split this goal into tasks:

    \(AgentPrompt.indented(goal))

    Do not implement anything. Write the plan to the file \(fileName), as a Markdown checklist in this form:

        - [ ] Write the parser (name: parser; files: src/parser.py)
          Indented lines describe the task, and say when it is done.
        - [ ] Use the parser in the command line (after: parser)

    Each task goes to a different agent, which sees that task and any text above the list. Tasks without `after` run at the same time, so they \
    should change different files. Each task becomes one commit, which must pass this command:

    \(AgentPrompt.indented(check))

    """
  }
}
