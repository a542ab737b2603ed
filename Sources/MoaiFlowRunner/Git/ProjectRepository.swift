import Foundation
import MoaiFlow
package import MoaiFlowWorkspace

/// The user's git repository. It stores all objects, saved work and, without `--remote`, the target branch.
///
/// The runner adds objects, refs under `refs/moai/` and the target branch. It never writes the repository's `HEAD`, index,
/// stash or working tree.
package struct ProjectRepository: Sendable {
  /// Settings that make git's plumbing independent of the user's preferences, and its writes survive a power failure.
  static let overrides = [
    "core.hooksPath=/dev/null", "core.fsmonitor=false", "core.untrackedCache=false", "core.splitIndex=false",
    "core.sparseCheckout=false", "core.ignoreStat=false", "core.checkStat=default", "core.safecrlf=false",
    "core.fsync=objects,reference", "index.sparse=false", "gc.auto=0", "maintenance.auto=false",
    "submodule.recurse=false", "log.showSignature=false", "merge.directoryRenames=false", "color.ui=false",
  ]

  /// Variables that would point a command at the user's repository, or give it the user's identity in the swarm.
  private static let removedVariables: Set = [
    "GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_COMMON_DIR", "GIT_OBJECT_DIRECTORY", "GIT_PREFIX",
    "GIT_NAMESPACE",
    "GIT_ALTERNATE_OBJECT_DIRECTORIES", "GIT_LITERAL_PATHSPECS", "CLAUDE_PROJECT_DIR", "MOAI_FLOW_AGENT",
    "MOAI_FLOW_TOKEN", "MOAI_FLOW_DATA", "MOAI_FLOW_HUB", "MOAI_FLOW_SWARM", "MOAI_FLOW_NOTIFY", AttemptRights.variable,
  ]

  package let checkout: GitCheckout
  /// The folder in which the command was started. Empty at the top.
  let startFolder: String
  /// The subproject of a monorepo in which the command was started. Empty at the top.
  let subfolder: String
  /// The environment for all commands that the runner starts.
  let environment: [String: String]
  /// Runs in the user's working tree with ``overrides``.
  package private(set) var git: Git

  package init(containing folder: String, environment: [String: String]) throws(WorkspaceError) {
    guard let checkout = FileKind.real(folder).flatMap(GitCheckout.init(containing:)) else {
      throw WorkspaceError(.usage, "\(folder) is not in a git repository; run 'git init' and commit your files")
    }
    self.checkout = checkout
    let folders = Array(PathName.ancestry(of: FileKind.real(folder) ?? folder).prefix { $0 != checkout.root })
    startFolder = folders.first.flatMap { PathName.relative($0, to: checkout.root) } ?? ""
    subfolder =
      folders.first { ProjectDetector(folder: $0).isProject }.flatMap { PathName.relative($0, to: checkout.root) } ?? ""
    self.environment = environment.filter { !ProjectRepository.removedVariables.contains($0.key) }
    git = Git(in: checkout.root, environment: self.environment, timeout: RunnerLimits.gitTimeout)
    git.environment["GIT_TERMINAL_PROMPT"] = "0"
    git.settings = ProjectRepository.overrides
    git.scratchFolder = FileManager.default.temporaryDirectory.path
    try ProjectRepository.requireSupportedVersion(try git.run(["--version"]))
  }

  /// - Parameter text: the output of `git --version`.
  package static func requireSupportedVersion(_ text: String) throws(WorkspaceError) {
    let version = text.split { !$0.isNumber }.prefix(2).compactMap { Int($0) }
    guard version.lexicographicallyPrecedes(RunnerLimits.gitVersion) else { return }
    let required = RunnerLimits.gitVersion.map(String.init).joined(separator: ".")
    throw WorkspaceError(.usage, "this command needs git \(required) or later, but found '\(text)'; upgrade git")
  }

  /// Nil if the name does not refer to a commit.
  package func commit(named name: String) throws(WorkspaceError) -> ObjectID? {
    let output = try git.output(
      ["rev-parse", "-q", "--verify", "--end-of-options", "\(name)^{commit}"], allowing: 0...1)
    return output.status == 0 ? output.text : nil
  }

  package func requireValidBranchName(_ name: String, option: String) throws(WorkspaceError) {
    let isValid = try git.output(["check-ref-format", "refs/heads/\(name)"], allowing: 0...1).status == 0
    guard isValid, !name.hasPrefix("-"), name != "HEAD" else {
      throw WorkspaceError(.usage, "\(option): '\(name.harmless)' is not a valid branch name")
    }
  }

  /// Makes a trial commit, to find a missing identity or signing key before any work is done.
  func requireAbilityToCommit(_ head: ObjectID) throws(WorkspaceError) {
    for role in ["GIT_AUTHOR_IDENT", "GIT_COMMITTER_IDENT"] where (try? git.run(["var", role])) == nil {
      let advice = "run 'git config user.name NAME' and 'git config user.email ADDRESS'"
      throw WorkspaceError(.usage, "git has no identity for commits; \(advice)")
    }
    guard try git.output(["config", "--bool", "commit.gpgSign"], allowing: 0...1).text == "true" else { return }
    do { try git.run(["commit-tree", "-S", "-m", "Test signing", "\(head)^{tree}"]) } catch {
      throw WorkspaceError(
        .usage,
        "commit.gpgSign is set, but git cannot sign a commit without a prompt; unlock your signing key, or turn signing off (\(error))"
      )
    }
  }

  func usesLFS(at commit: ObjectID) throws(WorkspaceError) -> Bool {
    try git.output(
      ["grep", "-q", "-E", "^[^#]*filter=lfs", commit, "--", ".gitattributes", "*/.gitattributes"], allowing: 0...1
    ).status == 0
  }

  /// Without its filter, large files would be checked out as pointers and committed whole.
  func requireSupportedContents(of commit: ObjectID) throws(WorkspaceError) {
    guard try usesLFS(at: commit) else { return }
    if ProgramPath(environment).find("git-lfs") != nil,
      try git.output(["config", "filter.lfs.clean"], allowing: 0...1).status == 0
    {
      return
    }
    throw WorkspaceError(
      .usage, ".gitattributes enables Git LFS, which is not set up; install git-lfs, and run 'git lfs install'")
  }

  /// Commands run in checkouts of a commit, so a script that exists only in the user's working tree would be missing.
  func requireCommittedScript(
    in command: String, option: String, at commit: ObjectID, except copied: CopiedFiles
  ) throws(WorkspaceError) {
    for word in ShellScanner.commands(in: command).first?.words.prefix(2) ?? [] where !word.isDynamic {
      let path = PathName.components(of: word.text).filter { $0 != "." }.joined(separator: "/")
      guard !word.text.hasPrefix("/"), !path.contains(".."), !copied.paths.contains(path),
        PrivateFiles.status(of: PathName.of(path, in: checkout.root))?.isFolder == false,
        try git.output(["check-ignore", "-q", "--", path], allowing: 0...128).status == 1,
        try git.output(["cat-file", "-e", "\(commit):\(path)"], allowing: 0...128).status != 0
      else { continue }
      let advice =
        "commit the file to that branch, use its absolute path, or add --copy \(ShellWord.quoted(path))"
      throw WorkspaceError(.usage, "\(option) uses \(path), which is not on the target branch; \(advice)")
    }
  }
}
