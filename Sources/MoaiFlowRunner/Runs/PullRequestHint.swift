import MoaiFlow
import MoaiFlowWorkspace

/// The facts that the commands for opening a pull request need.
struct PullRequestHint: Equatable, Sendable {
  /// Nil if the runner has already pushed the branch.
  var remote: String?
  /// Whether the remote has commits of the branch that were replaced after a squash merge.
  var needsForce: Bool
  var bodyFile: String

  static let form = JSONRecord<PullRequestHint>(
    .optional("remote", \.remote, .string), .field("needs_force", \.needsForce, .flag),
    .field("body_file", \.bodyFile, .string)
  ) { PullRequestHint(remote: $0, needsForce: $1, bodyFile: $2) }

  func commands(for run: RunRecord) -> [String] {
    var commands: [[String]] = []
    if let remote {
      // If the remote has deleted the branch, its stale tracking ref would make the push fail.
      if needsForce { commands.append(["git", "remote", "prune", remote]) }
      commands.append(["git", "push"] + (needsForce ? ["--force-with-lease"] : []) + [remote, run.branch])
    }
    if run.baseBranch != run.branch {
      let base = run.baseBranch.map { ["--base", $0] } ?? []
      commands.append(["gh", "pr", "create", "--head", run.branch] + base + ["--fill", "--body-file", bodyFile])
    }
    return commands.map { $0.map { ShellWord.quoted($0) }.joined(separator: " ") }
  }
}

extension PullRequestHint {
  init(for project: RunnerProject, bodyFile: String) throws {
    self.init(needsForce: false, bodyFile: bodyFile)
    guard project.settings.remote == nil else { return }
    let git = project.repository.git
    let remotes = try git.lines(["remote"])
    let name = remotes.contains("origin") ? "origin" : remotes.first ?? "origin"
    remote = name
    guard let pushed = try project.repository.commit(named: "refs/remotes/\(name)/\(project.target.name)"),
      try !git.isAncestor(pushed, of: "refs/heads/\(project.target.name)")
    else { return }
    // Commits that another person has pushed must not be overwritten.
    needsForce = try !git.run(["for-each-ref", "--count=1", "--contains", pushed, TargetBranch.retiredPrefix]).isEmpty
  }
}
