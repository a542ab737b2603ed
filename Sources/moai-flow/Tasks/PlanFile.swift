import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowRunner
import MoaiFlowWorkspace

/// A plan file on the command line.
struct PlanFile {
  /// How often an import starts again because another import added the same tasks.
  private static let attempts = 5

  /// Nil for standard input or an inline plan.
  private let path: String?
  private let isForRun: Bool

  init(_ path: String?, isForRun: Bool = false) {
    self.path = path == "-" ? nil : path
    self.isForRun = isForRun
  }

  var isFile: Bool { path.map { !$0.hasPrefix("/dev/fd/") && !$0.hasPrefix("/proc/") && $0 != "/dev/stdin" } ?? false }

  /// A piped plan may be the text of an issue, and the runner's agents must not choose their own checks.
  private var mayHaveChecks: Bool { isFile && (isForRun || TargetOptions.value(nil, or: "MOAI_FLOW_RUN_ID") == nil) }

  func remarks(aboutChecksIn document: PlanDocument) -> [String] {
    document.items.filter { !$0.isDone }.compactMap { item in
      if item.check != nil {
        return mayHaveChecks
          ? nil : "The check at \(item.place) is ignored, because checks come only from a plan file that you pass."
      }
      let lines = item.fields["payload"]?.stringValue?.utf8.split(separator: 10) ?? []
      return item.title.lowercased().contains("(check:")
        || lines.contains { $0.drop { "- ".utf8.contains($0) }.starts(with: "check: `".utf8) }
        ? "The check at \(item.place) is ignored, because a check must have the form (check: `COMMAND`) with backticks, in a Markdown plan."
        : nil
    }
  }

  func parse(_ text: String, structure: MarkdownStructure? = nil) throws(Failure) -> PlanDocument {
    do { return try PlanDocument.parse(text, structure: structure) } catch { throw failure(error) }
  }

  /// - Parameter agent: the author of the changes. Nil only works them out.
  func importing(
    _ document: PlanDocument, named name: String?, by agent: AgentID?, into target: TargetOptions
  ) async throws -> PlanImport {
    let name = name ?? defaultName(in: target) ?? document.suggestedName
    guard TaskSpecification.isValidPlanName(name) else {
      throw Failure(.usage, "--name must have 1 to \(TaskSpecification.nameBytes) letters, digits, '.', '_' or '-'")
    }
    func changes(_ tasks: TaskReader?) async throws -> PlanImport {
      do {
        return try await PlanImport(document, name: name, tasks: tasks, files: target.patternResolver)
      } catch let error as PlanError {
        throw failure(error)
      }
    }
    let hasSwarm = try await target.hubURL() != nil ? true : DataFolder(path: try target.namedFolder()).hasSwarms
    if !hasSwarm {
      // An invalid plan must not create a data folder.
      let result = try await changes(nil)
      if agent == nil { return result }
    }
    guard let agent else { return try await target.readingSwarm { try await changes($0.tasks) } }
    // After a coding agent's import, the runner asks the user to pass the file.
    let isTrusted = mayHaveChecks && (isForRun || !TargetOptions.isInAgentShell)
    let checks = isTrusted ? try? TaskChecks(in: SlotFolder(for: ProjectRepository(project: target.project))) : nil
    return try await target.writingSwarm { swarm in
      for _ in 1..<PlanFile.attempts {
        var result = try await changes(swarm.tasks)
        try checks?.store(from: result)
        if mayHaveChecks { try await TaskChecks.announce(result, in: RunnerState(swarm.state), by: agent) }
        do { try await result.apply(with: swarm.tasks(of: agent)) } catch SwarmError.refused(.task(.duplicateName)) {
          continue
        }
        try checks?.store(from: result)
        return result
      }
      throw Failure(.no, "another process keeps adding tasks to the plan \(name); try again when it has finished")
    }
  }

  /// The path in the project without its extension, such as `plan` for PLAN.md or `docs-auth` for docs/auth.md.
  private func defaultName(in target: TargetOptions) -> String? {
    // A pipe such as /dev/fd/63 has no lasting name.
    guard let path, !path.hasPrefix("/dev/"), let real = FileKind.real(path) else { return nil }
    let root = ProjectFile(real, from: "/", in: target.projectRoot ?? "/")
    let relative = target.projectRoot == nil ? nil : root?.name
    let name = ((relative ?? URL(fileURLWithPath: real).lastPathComponent) as NSString).deletingPathExtension
    return name.lowercased() == "plan" ? "plan" : PlanDocument.slug(name)
  }

  private func failure(_ error: PlanError) -> Failure {
    Failure(
      .usage,
      "\(path ?? "the plan")\(error.description.hasPrefix("no tasks") ? ":" : ",") \(error); nothing was changed")
  }
}
