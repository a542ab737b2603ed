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

  /// Whether the words can only be names of a remote, of branches and of a report.
  ///
  /// Any agent can store a run's record, and the user runs the commands. An option, a URL or a refspec would let the
  /// record choose what they do, and another body file would be published.
  private func hasOnlyNames(for run: RunRecord) -> Bool {
    func isName(_ word: String) -> Bool {
      let bytes = word.utf8
      guard let first = bytes.first, !"-+./~".utf8.contains(first), !word.contains("..") else { return false }
      return bytes.allSatisfy { $0 > UInt8(ascii: " ") && !":*^\\".utf8.contains($0) }
    }
    return [remote, run.branch, run.baseBranch].compactMap(\.self).allSatisfy(isName)
      && !bodyFile.hasPrefix("-") && bodyFile.hasSuffix("/report.md")
  }

  func commands(for run: RunRecord) -> [String] {
    guard hasOnlyNames(for: run) else { return [] }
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
