import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The submodules that the user has checked out. Each checkout gets their files from the user's copies.
struct Submodules: Sendable {
  struct Submodule: Sendable {
    let path: String
    let gitFolder: String

    var objects: String { PathName.of("objects", in: gitFolder) }
    var objectsInSandbox: String { "\(Sandbox.gitFolder)/modules/\(SmallFile.name(for: path))" }
  }

  private static let limit = 1_000

  /// A submodule comes before those inside it.
  private(set) var all: [Submodule] = []
  /// These stay empty, as they are in the user's checkout.
  private(set) var uninitialized: [String] = []

  init(of repository: ProjectRepository) throws(WorkspaceError) {
    let root = repository.checkout.root
    var pending = [""]
    while let outer = pending.popLast(), all.count < Submodules.limit {
      var git = repository.git
      git.folder = PathName.joining(root, outer)
      guard FileKind(at: "\(git.folder)/.gitmodules") != .none else { continue }
      for path in try Submodules.links(in: "HEAD", below: outer, using: git).keys.sorted() {
        if let checkout = GitCheckout(containing: "\(root)/\(path)"), checkout.root == "\(root)/\(path)" {
          all.append(Submodule(path: path, gitFolder: checkout.commonFolder))
          pending.append(path)
        } else {
          uninitialized.append(path)
        }
      }
    }
  }

  func contains(_ path: String) -> Bool { uninitialized.contains(path) || all.contains { $0.path == path } }

  static func links(in tree: String, below outer: String, using git: Git) throws(WorkspaceError) -> [String:
    ObjectID]
  {
    let entries = try git.output(["ls-tree", "-r", "-d", "-z", tree]).fields.filter { $0.hasPrefix("160000 commit ") }
    return Dictionary(
      entries.map {
        ((outer.isEmpty ? "" : outer + "/") + $0.afterTab, String($0.dropFirst(14).prefix(while: \.isHexDigit)))
      }
    ) { $1 }
  }

  func git(for submodule: Submodule, in checkout: Checkout) -> Git? {
    var git = checkout.git
    git.folder = PathName.of(submodule.path, in: checkout.folder)
    git.environment["GIT_WORK_TREE"] = git.folder
    git.environment["GIT_DIR"] = submodule.gitFolder
    git.environment["GIT_INDEX_FILE"] = "\(checkout.folder).\(SmallFile.name(for: submodule.path)).index"
    return PrivateFiles.isInside(git.folder + "/.git", of: checkout.folder) && FileKind(at: git.folder) == .folder
      ? git : nil
  }

  func populate(_ checkout: Checkout, at tree: ObjectID, cleaning: [String]?, isSandboxed: Bool) throws(WorkspaceError)
  {
    guard !all.isEmpty || cleaning != nil else { return }
    var commits = try Submodules.links(in: tree, below: "", using: checkout.git)
    for submodule in all {
      guard let commit = commits[submodule.path], let git = git(for: submodule, in: checkout),
        let index = git.environment["GIT_INDEX_FILE"]
      else { continue }
      unlink(index + ".lock")
      do { try git.run(["read-tree", "--reset", "-u", commit]) } catch {
        throw WorkspaceError(
          .usage,
          "cannot check out \(commit.abbreviated) of the submodule \(submodule.path); run 'git submodule update --init --recursive' (\(error))"
        )
      }
      if let cleaning { try git.run(cleaning) }
      commits.merge(try Submodules.links(in: commit, below: submodule.path, using: git)) { $1 }
      let own = git.folder + "/.git"
      try PrivateFiles.remove(own)
      try PrivateFiles.makeFolder(own + "/refs")
      try PrivateFiles.write("\(commit)\n".utf8, to: own + "/HEAD")
      try PrivateFiles.write(
        "\(isSandboxed ? submodule.objectsInSandbox : submodule.objects)\n".utf8, to: own + "/objects/info/alternates")
      try PrivateFiles.write(SmallFile.read(index, limit: .max - 1) ?? [], to: own + "/index")
    }
    // `git clean` leaves the folder of a submodule alone.
    for path in commits.keys where cleaning != nil && !all.contains(where: { $0.path == path }) {
      let folder = PathName.of(path, in: checkout.folder)
      guard PrivateFiles.isInside(folder + "/.git", of: checkout.folder) else { continue }
      for name in PrivateFiles.names(in: folder) { try PrivateFiles.remove(PathName.of(name, in: folder)) }
    }
  }
}
