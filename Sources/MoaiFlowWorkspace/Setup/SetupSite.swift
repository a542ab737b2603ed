import Foundation
import MoaiFlow
import MoaiFlowSetup

/// The folder that `init` sets up or `doctor` checks, and the data folder of its swarm.
package struct SetupSite {
  /// The folder whose client files are edited: the session's working tree, or the home folder.
  package let root: String
  /// The project's root. Nil if all of the user's projects are set up at once.
  package let project: String?
  /// The data folder, which may not exist yet.
  package let folder: String
  package let environment: [String: String]
  package var wakes = false
  package var allowsTools = true

  /// - Throws: if `--project` names no folder, or if the folder is the home folder or above it.
  package init(_ query: ProjectQuery, remark: (String) -> Void) throws(WorkspaceError) {
    let found = Project.locate(query)
    // Other commands fall back to the working folder. One that writes files must not.
    if let option = query.option, found.start?.source != .option {
      let problem =
        found.remarks.first?.replacing(" and is ignored", with: "") ?? "--project: \(option) is not a folder"
      throw WorkspaceError(.usage, "\(problem); pass an existing folder, or create it first")
    }
    for sentence in found.remarks { remark(sentence) }
    guard let start = found.start?.folder else {
      throw WorkspaceError(.usage, "there is no folder to set up; name one with --project DIR")
    }
    func isTooWide(_ folder: String) -> Bool { HomeFolder.isInside(folder, query.environment) }
    guard !isTooWide(start) else {
      throw WorkspaceError(
        .usage,
        """
        cannot set up \(start) as a project, because it is or contains your home folder; run this command in a \
        project's folder, or add --user to set up all projects
        """
      )
    }
    let project = found.root.flatMap { isTooWide($0) ? nil : $0 } ?? start
    // Clients read the files of the working tree in which they run.
    let tree = PathName.ancestry(of: start).first { PathName.same($0, project) || GitCheckout(at: $0) != nil }
    root = tree.flatMap { isTooWide($0) ? nil : $0 } ?? project
    self.project = project
    environment = query.environment

    let inTree = PathName.of(Project.folderName, in: project)
    let checkout = GitCheckout(containing: project).flatMap { isTooWide($0.root) ? nil : $0 }
    // An empty folder only marks where the project begins.
    let isMarker =
      !FileKind.isLink(inTree) && (try? FileManager.default.contentsOfDirectory(atPath: inTree))?.isEmpty == true
    if found.hasOwnDataFolder, let existing = found.dataFolder, !isMarker {
      folder = existing
    } else {
      folder = checkout.map { Project.repositoryDataFolder(for: project, in: $0) } ?? inTree
    }
  }

  package init(forUserWith environment: [String: String]) throws(WorkspaceError) {
    guard let folder = Project.userDataFolder(environment), let home = environment["HOME"].flatMap(FileKind.real) else {
      throw WorkspaceError(
        .usage, "HOME is not set to a folder, so --user cannot be used; set HOME to your home folder")
    }
    (root, project, self.folder, self.environment) = (home, nil, folder, environment)
  }

  /// The data folder as `init` shows it.
  package var folderName: String { PathName.relative(folder, to: root) ?? link?.target ?? folder }

  package var scope: SetupScope {
    SetupScope(
      root: root, isForUser: project == nil, launcher: launcher, environment: environment, wakes: wakes,
      allowsTools: allowsTools)
  }

  private var launcher: Launcher {
    let path = Launcher.requiredPath(environment)
    guard project != nil, GitCheckout(containing: root) != nil else { return path.map { .absolute($0) } ?? .onPath }
    // The git form works for everyone, so a team that has committed it keeps it.
    let plain = SetupScope(root: root, isForUser: false, launcher: .onPath, environment: environment)
    let isInUse = CodingAgent.all.flatMap { $0.files(plain) }.contains {
      plain.text(of: $0.name)?.contains(Launcher.gitSetting) ?? false
    }
    return path != nil || isInUse ? .gitConfig : .onPath
  }

  /// The path that the clone's git configuration must get, because `moai-flow` is not on the PATH. Nil if it needs none.
  package var missingProgramSetting: String? {
    guard launcher == .gitConfig, let path = Launcher.requiredPath(environment) else { return nil }
    return Launcher.gitConfig.program(in: root, environment) == path ? nil : path
  }

  /// The coding agents in use: their program is on the PATH, or the folder has one of their files.
  package var clients: [CodingAgent] {
    let programs = ProgramPath(environment)
    return CodingAgent.all.filter { client in
      client.programs.contains { programs.find($0) != nil }
        || client.traces.contains { FileManager.default.fileExists(atPath: PathName.of($0, in: root)) }
    }
  }

  /// Everything that these clients need here, with each file listed once.
  package func wishes(for clients: [CodingAgent]) -> [SetupWish] {
    let scope = scope
    return AgentInstructions.wishes(for: clients, in: scope) + clients.flatMap { $0.files(scope) }
  }

  /// The files with a hook that wakes idle sessions. A colleague may have committed one.
  package func filesThatWake() throws(WorkspaceError) -> [String] {
    var (waking, found) = (self, try record())
    waking.wakes = true
    found.files = []
    found.recognise(waking.wishes(for: CodingAgent.all), in: root)
    let words = HookMoment.idle.rawValue
    return found.files.filter { $0.pieces.contains { $0.value.command.contains(words) } }.map(\.name)
  }

  package func record() throws(WorkspaceError) -> SetupRecord {
    let movesWithRoot =
      PathName.folder(of: folder) == root || link.map { PathName.folder(of: $0.path) == root } ?? false
    return try SetupRecord(in: folder, of: movesWithRoot ? "." : root, isForUser: project == nil)
  }

  /// The `.moai-flow` link to a data folder that is inside git's folder. Nil if the project has none.
  package var link: DataFolderLink? { project.flatMap { DataFolderLink(in: $0, to: folder) } }

  /// The folder to lock while `init` runs. All worktrees that share the record agree on it.
  package var lockedFolder: String { project.map { GitCheckout(containing: $0)?.commonFolder ?? $0 } ?? root }

  /// A sentence about the swarm that the user may not expect.
  package var remark: String? {
    guard let project else { return nil }
    guard let checkout = GitCheckout(containing: root) else {
      return "This is not a git repository: the project is this folder and its subfolders."
    }
    guard root != project, PathName.relative(root, to: project) != nil, !checkout.isLinked else { return nil }
    return
      "This folder shares the swarm of \(project). For a separate swarm, first run: mkdir \(Project.folderName)"
  }
}
