import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// A reusable folder with the files of a commit.
///
/// The runner tracks the folder with the project's repository and a private index. It does not depend on the folder's own
/// `.git`, which commands may change or delete.
struct Checkout: Sendable {
  /// The untracked files that a reset deletes.
  enum Cleaning {
    case nothing
    /// Ignored files, such as installed packages, stay.
    case unignored
    case everything(except: [String])
  }

  let folder: String
  /// Uses the project's objects and refs, the private index and this folder.
  let git: Git
  /// Uses the folder's own `.git`.
  let innerGit: Git
  private let indexFile: String
  private let project: RunnerProject

  init(named name: String, in slot: Slot, of project: RunnerProject) {
    (folder, indexFile, self.project) = (slot.path(name), slot.path("\(name).index"), project)
    var git = project.git(in: slot)
    git.folder = folder
    git.environment["GIT_WORK_TREE"] = folder
    git.environment["GIT_DIR"] = PathName.of(".git", in: folder)
    innerGit = git
    git.environment["GIT_DIR"] = project.repository.checkout.gitFolder
    git.environment["GIT_INDEX_FILE"] = indexFile
    self.git = git
  }

  /// Makes the tracked files equal to `tree`, and shows `head` as the current commit. Unsaved changes are lost.
  func reset(to tree: ObjectID, head: ObjectID, deleting cleaning: Cleaning) throws(WorkspaceError) {
    project.copied.remove(from: folder)
    do { try restore(tree, deleting: cleaning) } catch {
      // A command may have left read-only folders or a damaged index.
      for path in [folder, indexFile] { try PrivateFiles.remove(path) }
      try restore(tree, deleting: cleaning)
    }
    try project.template.write(to: PathName.of(".git", in: folder), head: head, indexFile: indexFile)
    try project.copied.copy(into: folder)
  }

  /// Runs the setup command, if there is one, and then undoes its changes to tracked files.
  func setUp(_ tree: ObjectID, with commands: CommandRunner) throws -> CommandFailure? {
    guard let setup = project.settings.setup else { return nil }
    if var failure = try commands.shell(setup, in: folder, as: "setup").failure {
      failure.summary = "could not start, because the setup command \(failure.summary)"
      return failure
    }
    try restore(tree, deleting: .nothing)
    return nil
  }

  /// By default, the untracked files that git does not ignore.
  func untrackedFiles(_ options: [String] = []) throws(WorkspaceError) -> [String] {
    try git.output(["ls-files", "-z", "--others", "--exclude-standard"] + options).fields
  }

  /// Copies commits from the folder's own `.git` into the project.
  func importCommits(_ commits: [ObjectID]) throws(WorkspaceError) {
    var git = git
    git.settings += ["protocol.version=2", "protocol.file.allow=always"]
    let options = ["-q", "--no-tags", "--no-write-fetch-head", "--no-recurse-submodules", "--no-auto-maintenance"]
    try git.run(["fetch"] + options + ["--", PathName.of(".git", in: folder)] + commits)
  }

  /// Creates the folder if a command deleted it, and removes the lock of a git process that was killed.
  func repair() throws(WorkspaceError) {
    if PrivateFiles.status(of: folder)?.isFolder == false { try PrivateFiles.remove(folder) }
    try PrivateFiles.makeFolder(folder)
    unlink(indexFile + ".lock")
  }

  private func restore(_ tree: ObjectID, deleting cleaning: Cleaning) throws(WorkspaceError) {
    try repair()
    try git.run(["read-tree", "--reset", "-u", tree])
    switch cleaning {
    case .nothing: break
    case .unignored: try git.run(["clean", "-qffd"])
    case .everything(let kept): try git.run(["clean", "-qffdx"] + kept.map { "--exclude=\($0)" })
    }
  }
}
