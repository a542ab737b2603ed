import Foundation
import MoaiFlow

/// The project that a process works in, and the data folder that holds its swarms.
///
/// ``locate(_:)`` is the only place that decides this. The MCP server, the hooks, the guard, `init`, `doctor` and all other
/// commands call it, so they always agree. It reads the file system and changes nothing.
package struct Project: Equatable, Sendable {
  /// How the data folder was found.
  package enum Origin: Equatable, Sendable {
    /// It is a `.moai-flow` in this folder or above it.
    case upwards(from: String)
    /// It belongs to this other working tree of the same repository, or to a folder above that.
    case worktree(of: String)
    /// It is inside this git folder.
    case repository(String)
    /// The project has none, so the per-user data folder is used.
    case user
  }

  /// The name of a project's data folder, or of the link to it.
  package static let folderName = ".moai-flow"

  /// An absolute path. The per-user folder may not exist yet. Nil if there is no project and no home folder.
  package let dataFolder: String?
  package let origin: Origin
  /// Where the search began. Nil if not even the working folder exists.
  package let start: ProjectQuery.Start?
  /// The folder that file names are relative to. Nil outside any project or repository.
  package let root: String?
  /// False if the data folder is the per-user one or is in the home folder, where it serves many projects.
  package let hasOwnDataFolder: Bool
  /// One sentence for each candidate that was ignored, for standard error.
  package let remarks: [String]

  package static func locate(_ query: ProjectQuery) -> Project {
    var remarks: [String] = []
    let userFolder = userDataFolder(query.environment)
    guard let start = query.start(&remarks) else {
      return Project(
        dataFolder: userFolder, origin: .user, start: nil, root: nil, hasOwnDataFolder: false, remarks: remarks)
    }
    var search = ProjectSearch(from: start.folder)
    let hit = search.next()
    // A data folder or a dotfiles repository in the home folder does not make the whole home folder one project.
    let candidates = [hit?.root, search.repositoryRoot, GitCheckout(containing: start.folder)?.root].compactMap(\.self)
    let root = candidates.first { !HomeFolder.isInside($0, query.environment) } ?? candidates.first
    return Project(
      dataFolder: hit?.dataFolder ?? userFolder, origin: hit?.origin ?? .user, start: start, root: root,
      hasOwnDataFolder: hit.map { !HomeFolder.isInside($0.root, query.environment) } ?? false,
      remarks: remarks + search.remarks)
  }

  /// Every data folder that another start or a longer search would find. The per-user folder comes last.
  package static func alternatives(_ query: ProjectQuery) -> [(dataFolder: String, origin: Origin)] {
    var found: [(dataFolder: String, origin: Origin)] = []
    for start in query.allStarts {
      var search = ProjectSearch(from: start.folder)
      while let hit = search.next() { found.append((hit.dataFolder, hit.origin)) }
    }
    if let folder = userDataFolder(query.environment) { found.append((folder, .user)) }
    var seen: Set<[UInt8]> = []
    return found.filter { seen.insert(Array($0.dataFolder.utf8)).inserted }
  }

  /// The per-user data folder of the XDG Base Directory Specification. Nil without a home folder.
  package static func userDataFolder(_ environment: [String: String]) -> String? {
    if let data = HomeFolder.absolutePath(in: "XDG_DATA_HOME", environment) {
      return PathName.of("moai-flow", in: data)
    }
    return HomeFolder.absolutePath(in: "HOME", environment).map { PathName.of(".local/share/moai-flow", in: $0) }
  }

  /// The per-user cache folder of the XDG Base Directory Specification. Nil without a home folder.
  package static func userCacheFolder(_ environment: [String: String]) -> String? {
    if let cache = HomeFolder.absolutePath(in: "XDG_CACHE_HOME", environment) {
      return PathName.of("moai-flow", in: cache)
    }
    return HomeFolder.absolutePath(in: "HOME", environment).map { PathName.of(".cache/moai-flow", in: $0) }
  }

  /// Whether a data folder serves all of a user's projects that have none of their own.
  ///
  /// - Parameter dataFolder: an absolute path without symbolic links.
  package static func isSharedByProjects(_ dataFolder: String, _ environment: [String: String]) -> Bool {
    dataFolder == userDataFolder(environment).flatMap(FileKind.real)
      || PathName.components(of: dataFolder).last == folderName
        && HomeFolder.isInside(PathName.folder(of: dataFolder), environment)
  }

  /// Where a repository keeps the data folder of the project at `root`, which may be a subfolder of a monorepo.
  ///
  /// Git's common folder is shared by all worktrees, moves with the project, is not cloned, and survives `git clean`.
  package static func repositoryDataFolder(for root: String, in checkout: GitCheckout) -> String {
    let subfolder = PathName.relative(root, to: checkout.root) ?? ""
    let name = subfolder.isEmpty ? "moai-flow" : "moai-flow-" + SmallFile.name(for: subfolder)
    return PathName.of(name, in: checkout.commonFolder)
  }

  /// Lets the search find the data folder without the `.moai-flow` link, after a monorepo's subfolder was renamed.
  ///
  /// The folder's name follows from the subfolder's old path. This adds a link under the name for the new path.
  package static func followRename(of root: String, dataFolder: String) {
    guard let checkout = GitCheckout(containing: root),
      PathName.same(PathName.folder(of: dataFolder), checkout.commonFolder),
      let name = PathName.components(of: dataFolder).last, name.hasPrefix("moai-flow-")
    else { return }
    // This fails if the name exists, which is the usual case.
    symlink(name, repositoryDataFolder(for: root, in: checkout))
  }

  /// Redirects a path to a missing `.moai-flow` to the data folder in git's folder, because `git clean` deletes the link.
  package static func resolvingMissingLink(_ path: String) -> String {
    guard PathName.components(of: path).last == folderName, FileKind(at: path) == .none,
      let root = FileKind.real(PathName.folder(of: path)), let checkout = GitCheckout(containing: root)
    else { return path }
    let folder = repositoryDataFolder(for: root, in: checkout)
    return FileKind(at: folder) == .folder ? folder : path
  }

  /// A path that is the same for `root` in all worktrees of a repository, and different in other clones.
  package static func identity(of root: String) -> String {
    guard let checkout = GitCheckout(containing: root), let subfolder = PathName.relative(root, to: checkout.root)
    else { return root }
    return PathName.joining(checkout.mainRoot ?? checkout.commonFolder, subfolder)
  }

  /// Whether two project identities are the same, or one contains the other.
  package static func areRelated(_ identity: String, _ other: String) -> Bool {
    PathName.relative(identity, to: other) != nil || PathName.relative(other, to: identity) != nil
  }
}
