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

    var command: [String]? {
      switch self {
      case .nothing: nil
      case .unignored: ["clean", "-qffd"]
      case .everything(let kept): ["clean", "-qffdx"] + kept.map { "--exclude=\($0)" }
      }
    }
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
    var inner = git
    if let launcher = project.sandbox?.launcher(for: folder) {
      inner.launcher = launcher
      git.settings += project.template.drivers(inside: launcher)
    }
    innerGit = inner
    git.environment["GIT_DIR"] = project.repository.checkout.gitFolder
    git.environment["GIT_INDEX_FILE"] = indexFile
    self.git = git
  }

  /// Makes the tracked files equal to `tree`, and shows `head` as the current commit. Unsaved changes are lost.
  func reset(to tree: ObjectID, head: ObjectID, deleting cleaning: Cleaning) throws(WorkspaceError) {
    project.copied.remove(from: folder)
    if cleaning.command != nil {
      try project.sandbox?.reset(folder)
      removePythonManifests()
    }
    do { try restore(tree, deleting: cleaning) } catch {
      // A command may have left read-only folders or a damaged index.
      try delete()
      try restore(tree, deleting: cleaning)
    }
    try project.template.write(to: PathName.of(".git", in: folder), head: head, indexFile: indexFile)
    try project.copied.copy(into: folder)
  }

  /// The next reset starts from an empty folder.
  func delete() throws(WorkspaceError) {
    for path in [folder, indexFile] { try PrivateFiles.remove(path) }
  }

  /// Makes the next restore give these files a new time, as they have in a fresh clone.
  ///
  /// Uv rebuilds a project only if one of them is newer than its last build. It would otherwise keep an outdated
  /// extension module, and not replace a deleted module.
  private func removePythonManifests() {
    let patterns = ["pyproject.toml", "setup.py"].map { ":(glob)**/\($0)" }
    for name in (try? git.output(["ls-files", "-z", "--"] + patterns).fields) ?? [] {
      let path = PathName.of(name, in: folder)
      if PrivateFiles.status(of: folder)?.isFolder == true, PrivateFiles.isInside(path, of: folder) { unlink(path) }
    }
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

  /// Runs the clean filters on a few files. Git ignores a filter's failure by default, and would store unfiltered files.
  func requireWorkingFilters() throws(WorkspaceError) {
    for name in project.template.filterNames {
      guard
        let path = try git.output(["ls-files", "-z", "--", ":(attr:filter=\(name))"], allowing: 0...128).fields.first
      else {
        try requireInstalledFilter(name)
        continue
      }
      try requireSuccess(try git.output(["hash-object", "--", path], allowing: 0...128))
    }
  }

  /// Starts a filter that no file uses yet. It may reject the empty input, so only a missing program is an error.
  private func requireInstalledFilter(_ name: String) throws(WorkspaceError) {
    let rules = try git.output(["cat-file", "blob", ":.gitattributes"], allowing: 0...128).text
      .split(whereSeparator: \.isNewline).map { $0.split(whereSeparator: \.isWhitespace) }
    guard let pattern = rules.first(where: { $0.contains("filter=\(name)") })?.first else { return }
    let path = pattern.trimmingPrefix("/").replacing("*", with: "a")
    let output = try git.output(["hash-object", "--path=\(path)", "/dev/null"], allowing: 0...128)
    if output.errors.contains(/failed 127|cannot fork/) { try requireSuccess(output) }
  }

  /// Also throws if git has ignored the failure of a filter.
  func requireSuccess(_ output: Git.Output) throws(WorkspaceError) {
    guard output.status != 0 || output.errors.contains("external filter") else { return }
    let access = project.sandbox == nil ? "" : ", give it its files with --allow-path, or pass --no-sandbox"
    let remedy = output.errors.contains("filter") ? "; install the git filter\(access)" : ""
    let lines = output.errors.split(separator: "\n").map { $0.count > 300 ? "…\($0.suffix(100))" : String($0) }
    throw WorkspaceError(
      .system,
      "git cannot use the project's files in a clone (\(lines.joined(separator: " ").oneLine(bytes: 600)))\(remedy)")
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
    let server =
      innerGit.launcher.map { ["--upload-pack=\($0.map(ShellWord.quoted).joined(separator: " ")) git upload-pack"] }
      ?? []
    try git.run(
      ["fetch"] + options + server + ["--", PathName.of(".git", in: project.sandbox?.root ?? folder)] + commits)
  }

  /// Creates the folder if a command deleted it, and removes the lock of a git process that was killed.
  func repair() throws(WorkspaceError) {
    if PrivateFiles.status(of: folder)?.isFolder == false { try PrivateFiles.remove(folder) }
    try PrivateFiles.makeFolder(folder)
    unlink(indexFile + ".lock")
  }

  private func restore(_ tree: ObjectID, deleting cleaning: Cleaning) throws(WorkspaceError) {
    try repair()
    try requireSuccess(try git.output(["read-tree", "--reset", "-u", tree], allowing: 0...128))
    if project.template.ignoresCase { try CaseRenames(in: self).undo() }
    if let command = cleaning.command { try git.run(command) }
    try project.submodules.populate(self, at: tree, cleaning: cleaning.command, isSandboxed: project.sandbox != nil)
  }
}
