import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// Turns a merge into a commit, with the project's hooks and signature.
struct Committer: Sendable {
  enum Result {
    case committed(ObjectID)
    /// The merge includes any changes that the hooks made.
    case rejected(Merge, CommandFailure)
  }

  /// How often hooks may fix files and ask for another commit.
  private static let fixLimit = 2

  let stage: Checkout
  let project: RunnerProject
  let commands: CommandRunner

  func commit(_ merge: Merge, message: CommitMessage) throws -> Result {
    guard let hooks = project.template.hooksFolder else {
      return .committed(try write(merge.tree, on: merge.tip, text: message.fullText, author: message.author))
    }
    var merge = merge
    var message = message
    var fixes = 0
    while let failure = try runHooks(in: hooks, on: merge, message: message) {
      let changed = try stage.git.output(["ls-files", "-z", "--modified"]).bytes
      try stage.git.run(["update-index", "-z", "--remove", "--stdin"], input: changed)
      let tree = try stage.git.run(["write-tree"])
      if tree != merge.tree, fixes < Committer.fixLimit {
        merge.tree = tree
        fixes += 1
      } else if let next = message.withFallbackSubject {
        message = next
      } else {
        return .rejected(merge, failure)
      }
    }
    // Hooks can change the commit, and even make further ones.
    let commit = try stage.innerGit.run(["rev-parse", "HEAD"])
    guard commit.isObjectID else {
      throw WorkspaceError(.refused, "a commit hook damaged the repository; add --no-verify to skip the hooks")
    }
    try stage.importCommits([commit])
    let fields = try stage.git.output(["log", "-1", "--format=%P%x09\(Trailer.format)%x00%B", commit, "--"]).fields
    guard fields.count == 2, fields[0].split(separator: "\t").map(String.init) == [merge.tip] + message.trailers else {
      let problem = "a commit hook changed the parent of the commit or its '\(message.trailers.last ?? "")' trailer"
      throw WorkspaceError(.refused, "\(problem); add --no-verify to skip the hooks")
    }
    return .committed(try write("\(commit)^{tree}", on: merge.tip, text: fields[1], author: message.author))
  }

  /// Signs outside the checkout, where the key is available and no command of an agent runs.
  private func write(_ tree: String, on parent: ObjectID, text: String, author: String?) throws -> ObjectID {
    var git = project.git(in: commands.slot)
    if let author, let start = author.lastIndex(of: "<") {
      git.environment["GIT_AUTHOR_NAME"] = String(author[..<start])
      git.environment["GIT_AUTHOR_EMAIL"] = String(author[start...].dropFirst().dropLast())
    }
    let clean = try git.output(["stripspace"], input: Array(text.utf8)).bytes
    return try git.run(
      ["commit-tree", project.template.signs ? "-S" : "--no-gpg-sign", "-p", parent, tree], input: clean)
  }

  private func runHooks(in hooks: String, on merge: Merge, message: CommitMessage) throws -> CommandFailure? {
    // Hooks often run tools that the setup command installs. If it fails, the check reports that.
    let clean = CleanCheckout(checkout: stage, settings: project.settings, commands: commands)
    _ = try clean.prepare(merge.tree, head: merge.tip)
    if project.settings.setup != nil {
      try stage.reset(to: merge.tree, head: merge.tip, deleting: .nothing)
      let excluded = try stage.untrackedFiles(["--directory"]).map { CloneTemplate.literal($0) + "\n" }.joined()
      let file = PathName.of(".git/info/exclude", in: stage.folder)
      try PrivateFiles.write(((SmallFile.text(file) ?? "") + excluded).utf8, to: file)
    }
    // Settings must not be passed with `-c` or variables, which would also apply to repositories that a hook creates.
    try stage.innerGit.run(["config", "core.hooksPath", hooks])
    try PrivateFiles.write(message.fullText.utf8, to: PathName.of(".git/moai-message", in: stage.folder))
    var commands = commands
    commands.grants.mounts += ([hooks] + linkTargets(in: hooks)).map { .readable($0) }
    let command =
      requiringVisibleHooks(in: hooks) + [
        "git", "commit", "-q", "--allow-empty", "--no-gpg-sign", "--cleanup=whitespace", "-F", ".git/moai-message",
      ]
    let result = try commands.run(
      command + (message.author.map { ["--author=\($0)"] } ?? []), in: stage.folder, as: "commit")
    if result.failure == nil { unlink(result.log) }
    return result.failure
  }

  /// The scripts outside the project that hooks link to.
  private func linkTargets(in hooks: String) -> [String] {
    CloneTemplate.commitHooks.map { PathName.of($0, in: hooks) }.filter(FileKind.isLink).compactMap(FileKind.real)
      .filter { PathName.relative($0, to: project.repository.checkout.root) == nil }
  }

  /// The start of a command line that fails if the sandbox breaks a hook's link. Git would silently skip that hook.
  private func requiringVisibleHooks(in hooks: String) -> [String] {
    let tests = CloneTemplate.commitHooks.map { PathName.of($0, in: hooks) }.filter { access($0, X_OK) == 0 }.map {
      let problem = "\($0) links to a file that is missing here; commit that file, or pass --allow-path"
      return "test -x \(ShellWord.quoted($0)) || { echo \(ShellWord.quoted(problem)); exit 1; }; "
    }
    return ["sh", "-c", tests.joined() + "exec \"$@\"", "sh"]
  }
}
