import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// Builds and checks candidates in a slot's second checkout, the stage, in which no agent ever runs.
struct CandidateBuilder: Sendable {
  private let stage: Checkout
  private let slot: Slot
  private let project: RunnerProject
  private let commands: CommandRunner

  init(in slot: Slot, of project: RunnerProject, commands: CommandRunner) {
    stage = Checkout(named: "stage", in: slot, of: project)
    (self.slot, self.project, self.commands) = (slot, project, commands)
  }

  /// Runs the setup command and a check on a clean checkout of the commit.
  func check(_ commit: ObjectID, with command: String) throws -> CommandFailure? {
    try stage.reset(to: commit, head: commit, deleting: .everything(except: project.settings.cached))
    return try stage.setUp(commit, with: commands)
      ?? commands.shell(command, in: stage.folder, as: "check").failure
  }

  /// - Parameter bases: the commits whose changes are not part of the work.
  func build(_ work: ObjectID, onto tip: ObjectID, since bases: [String], message: CommitMessage) throws -> BuildResult
  {
    let merge = try merge(work, onto: tip, since: bases)
    guard merge.conflicts.isEmpty else { return .conflict(merge) }
    if try stage.git.run(["rev-parse", "\(tip)^{tree}"]) == merge.tree { return .empty }
    if let failure = try commit(merge, message: message) { return .rejectedByHook(merge, failure) }

    // Hooks can change the commit, and even make further ones.
    let fields = try stage.innerGit.run(["log", "-1", "--format=%H%x09%P%x09\(Trailer.format)"])
      .split(separator: "\t").map(String.init)
    guard fields.dropFirst() == [tip] + message.trailers else {
      let problem = "a commit hook changed the parent of the commit or its '\(message.trailers.last ?? "")' trailer"
      throw WorkspaceError(.refused, "\(problem); add --no-verify to skip the hooks")
    }
    try stage.importCommits([fields[0]])
    var candidate = Candidate(commit: fields[0], merge: merge)
    candidate.changes = try stage.git.changes(from: tip, to: candidate.commit)
    candidate.tests = try stage.git.testChanges(in: candidate.changes)
    return candidate.changes.isEmpty ? .empty : .candidate(candidate)
  }

  func merge(_ work: ObjectID, onto tip: ObjectID, since bases: [String]) throws -> Merge {
    // Merge drivers are chosen by the `.gitattributes` files in the folder, which must be those of the tip.
    try stage.reset(to: tip, head: tip, deleting: .nothing)
    var git = stage.git
    try PrivateFiles.write(project.template.attributes.utf8, to: slot.path("attributes"))
    git.settings.append("core.attributesFile=\(slot.path("attributes"))")
    // A copy of the tip with other parents selects the merge base.
    let options = ["--no-gpg-sign", "-m", "Target"] + bases.flatMap { ["-p", $0] }
    let target = try git.run(["commit-tree"] + options + ["\(tip)^{tree}"])
    let sides = [target, work].map { $0 + ConflictMarkers.labelSuffix }
    let output = try git.output(["merge-tree", "--write-tree", "-z", "--no-messages"] + sides, allowing: 0...1)
    let entries = Array(output.fields.dropFirst())
    // A merge driver's own output comes before the tree.
    guard let tree = output.fields.first.map({ String($0.suffix(tip.count)) }), (output.status == 0) == entries.isEmpty
    else {
      throw AttemptAborted(
        outcome: .failed("git cannot merge the work with the target: \(output.errors)", mayRetry: true))
    }
    var merge = Merge(tip: tip, tree: tree, conflicts: Set(entries.map(\.afterTab)).sorted(), conflictEntries: entries)
    guard !entries.isEmpty else { return merge }
    merge.driverFiles = try filesWithDrivers(among: merge.conflicts, using: git)
    if !merge.driverFiles.isEmpty { merge.driverErrors = project.redactor.redact(output.errors).oneLine(bytes: 500) }
    return try regenerateConflicts(of: merge).map { Merge(tip: tip, tree: $0) } ?? merge
  }

  private func filesWithDrivers(among paths: [String], using git: Git) throws -> Set<String> {
    let fields = try git.output(["check-attr", "-z", "--stdin", "merge"], input: paths.nulSeparated).fields
    let builtIn = ["unspecified", "unset", "set", "text", "binary", "union"]
    return Set(
      stride(from: 0, to: fields.count - 2, by: 3).filter { !builtIn.contains(fields[$0 + 2]) }.map { fields[$0] })
  }

  /// Starts from the tip's version of each conflicting file and runs its command.
  ///
  /// - Returns: the resulting tree. Nil if a file has no command or its command fails.
  private func regenerateConflicts(of merge: Merge) throws -> ObjectID? {
    var scripts: [String] = []
    for path in merge.conflicts {
      let rule = project.settings.regenerations.first { $0.patterns.contains { $0.matches(path) } }
      guard let script = rule?.command else { return nil }
      if !scripts.contains(script) { scripts.append(script) }
    }
    try stage.reset(to: merge.tree, head: merge.tip, deleting: .everything(except: project.settings.cached))
    let paths = ["--pathspec-from-file=-", "--pathspec-file-nul"]
    let literals = merge.conflicts.map { ":(literal)\($0)" }.nulSeparated
    try stage.git.run(["restore", "--source=\(merge.tip)"] + paths, input: literals)
    for script in scripts where try commands.shell(script, in: stage.folder, as: "regenerate").failure != nil {
      return nil
    }
    try stage.git.run(["update-index", "-z", "--add", "--remove", "--stdin"], input: merge.conflicts.nulSeparated)
    return try stage.git.run(["write-tree"])
  }

  /// Commits with `git commit`, so that the project's hooks and signing apply. Returns a hook's failure.
  private func commit(_ merge: Merge, message: CommitMessage) throws -> CommandFailure? {
    let hooks = project.template.hooksFolder
    try stage.reset(
      to: merge.tree, head: merge.tip, deleting: hooks == nil ? .nothing : .everything(except: project.settings.cached))
    if hooks != nil, project.settings.setup != nil {
      // Hooks often run tools that the setup command installs. If it fails, the check reports that.
      _ = try stage.setUp(merge.tree, with: commands)
      let excluded = try stage.untrackedFiles(["--directory"]).map { CloneTemplate.literal($0) + "\n" }.joined()
      let file = PathName.of(".git/info/exclude", in: stage.folder)
      try PrivateFiles.write(((SmallFile.text(file) ?? "") + excluded).utf8, to: file)
    }
    // Settings must not be passed with `-c` or variables, which would also apply to repositories that a hook creates.
    try stage.innerGit.run(["config", "core.hooksPath", hooks ?? "/dev/null"])
    try PrivateFiles.write(
      "\(message.text)\n\n\(message.trailers.joined(separator: "\n"))\n".utf8, to: slot.path("message"))
    let author = message.author.map { ["--author=\($0)"] } ?? []
    let command = ["git", "commit", "-q", "--cleanup=whitespace", "-F", slot.path("message")] + author
    let result = try commands.run(command, in: stage.folder, as: "commit")
    guard let failure = result.failure else {
      unlink(result.log)
      return nil
    }
    guard hooks != nil else { throw AttemptAborted(outcome: .halted(failure.text(about: "'git commit'"))) }
    return failure
  }
}
