import Foundation
import MoaiFlow

/// Walks from a folder up to `/` and yields each project's data folder on the way, nearest first.
///
/// In each folder it tries `.moai-flow`, then the same place in the repository's main worktree, then git's common folder.
/// Above a linked worktree it visits the folders above the main worktree first, so that all worktrees find the same one.
struct ProjectSearch {
  struct Hit {
    /// An absolute path without symbolic links.
    let dataFolder: String
    /// The folder in which it was found.
    let root: String
    let origin: Project.Origin
  }

  private struct Step {
    let folder: String
    let origin: Project.Origin
    /// Whether the search came out of an independent clone. That clone must not use the outer repository's swarm.
    let hasLeftClone: Bool
  }

  /// One sentence for each candidate that was ignored so far.
  private(set) var remarks: [String] = []
  /// The top of the first working tree on the way that is not a submodule.
  private(set) var repositoryRoot: String?

  /// A stack of the folders to visit.
  private var pending: [Step]
  private var visited: Set<[UInt8]> = []

  /// - Parameter start: an absolute path without symbolic links.
  init(from start: String) { pending = [Step(folder: start, origin: .upwards(from: start), hasLeftClone: false)] }

  mutating func next() -> Hit? {
    while let step = pending.popLast() {
      guard visited.insert(Array(step.folder.utf8)).inserted else { continue }
      let checkout = GitCheckout(containing: step.folder)
      scheduleParents(of: step, in: checkout)
      if let hit = hit(at: step, in: checkout) { return hit }
    }
    return nil
  }

  private mutating func scheduleParents(of step: Step, in checkout: GitCheckout?) {
    let parent = PathName.folder(of: step.folder)
    guard let checkout, PathName.same(checkout.root, step.folder) else {
      if let missing = GitCheckout.missingRepository(of: step.folder) {
        remarks.append("\(step.folder) is a worktree of \(missing), which cannot be reached, so its swarm is ignored")
      }
      return pending.append(Step(folder: parent, origin: step.origin, hasLeftClone: step.hasLeftClone))
    }
    let isSubmodule = checkout.isSubmodule
    if !isSubmodule { repositoryRoot = repositoryRoot ?? step.folder }
    let hasLeftClone = step.hasLeftClone || !isSubmodule
    pending.append(Step(folder: parent, origin: step.origin, hasLeftClone: hasLeftClone))
    guard checkout.isLinked else { return }
    let main = checkout.mainRoot
    let above = PathName.folder(of: main ?? checkout.commonFolder)
    pending.append(Step(folder: above, origin: .worktree(of: main ?? above), hasLeftClone: hasLeftClone))
  }

  private mutating func hit(at step: Step, in checkout: GitCheckout?) -> Hit? {
    func hit(_ dataFolder: String, _ origin: Project.Origin) -> Hit {
      Hit(dataFolder: dataFolder, root: step.folder, origin: origin)
    }
    let own = dataFolder(in: step.folder)
    guard let checkout, let subfolder = PathName.relative(step.folder, to: checkout.root) else {
      return own.map { hit($0, step.origin) }
    }
    let stored = Project.repositoryDataFolder(for: step.folder, in: checkout)
    if let own, !(step.hasLeftClone && PathName.same(own, stored)) { return hit(own, step.origin) }
    guard !step.hasLeftClone else { return nil }

    let main = checkout.mainRoot
    if checkout.isLinked, let main, let folder = dataFolder(in: PathName.joining(main, subfolder)) {
      return hit(folder, .worktree(of: main))
    }
    if FileKind(at: stored) == .folder {
      return hit(FileKind.real(stored) ?? stored, .repository(checkout.commonFolder))
    }
    // Release 80292beb put a bare repository's data folder into the worktree in which `init` ran.
    for sibling in main == nil ? checkout.linkedRoots : [] where !PathName.same(sibling, checkout.root) {
      if let folder = dataFolder(in: PathName.joining(sibling, subfolder)) {
        return hit(folder, .worktree(of: sibling))
      }
    }
    return nil
  }

  /// The real path of a usable `.moai-flow` in `folder`.
  private mutating func dataFolder(in folder: String) -> String? {
    let path = PathName.of(Project.folderName, in: folder)
    switch FileKind(at: path) {
    case .none: return nil
    case .folder:
      guard let reason = FolderTrust.objection(to: path, in: folder) else { return FileKind.real(path) }
      remarks.append("\(path) \(reason), so it is ignored; pass it with --data to use it anyway")
    case .file, .other: remarks.append("\(path) is not a folder and is ignored")
    case .lostLink: remarks.append("\(path) is a broken symbolic link and is ignored")
    case .hidden(let reason): remarks.append("\(folder) cannot be read (\(reason)) and is ignored")
    }
    return nil
  }
}
