import Foundation
import MoaiFlow

/// The symbolic link `.moai-flow` in a project whose data folder is inside git's folder.
///
/// Nothing depends on it to find the swarm, and `git clean` may delete it. It keeps programs working that open
/// `.moai-flow` by name.
package struct DataFolderLink {
  private static let excludeLine = "\(Project.folderName)\n"

  package let path: String
  package let target: String
  private let excludeFile: String

  /// Nil if the data folder is elsewhere, or if the project is in a linked worktree, which may be moved on its own.
  init?(in project: String, to dataFolder: String) {
    guard let checkout = GitCheckout(containing: project), !checkout.isLinked,
      PathName.same(dataFolder, Project.repositoryDataFolder(for: project, in: checkout))
    else { return nil }
    path = PathName.of(Project.folderName, in: project)
    excludeFile = PathName.of("info/exclude", in: checkout.commonFolder)
    // A relative link survives a rename of the project.
    let depth = PathName.components(of: PathName.relative(project, to: checkout.root) ?? "").count
    target =
      PathName.relative(dataFolder, to: checkout.root).map { String(repeating: "../", count: depth) + $0 } ?? dataFolder
  }

  package var exists: Bool { FileKind.isLink(path) }

  /// Creates the link and hides it from git. A file system without symbolic links goes without one.
  package func create() {
    // Only an empty folder is removed.
    rmdir(path)
    guard symlink(target, path) == 0 else { return }
    let excluded = SmallFile.text(excludeFile) ?? ""
    guard !("\n" + excluded).contains("\n" + DataFolderLink.excludeLine) else { return }
    write(excluded + (excluded.isEmpty || excluded.hasSuffix("\n") ? "" : "\n") + DataFolderLink.excludeLine)
  }

  package func remove() {
    if exists { unlink(path) }
    // Other projects of a monorepo still need the line.
    let common = PathName.folder(of: PathName.folder(of: excludeFile))
    let names = (try? FileManager.default.contentsOfDirectory(atPath: common)) ?? []
    guard !names.contains(where: { $0.hasPrefix("moai-flow") }), let excluded = SmallFile.text(excludeFile) else {
      return
    }
    write(String(("\n" + excluded).replacing("\n" + DataFolderLink.excludeLine, with: "\n").dropFirst()))
  }

  private func write(_ text: String) {
    try? FileManager.default.createDirectory(
      atPath: PathName.folder(of: excludeFile), withIntermediateDirectories: true)
    try? Data(text.utf8).write(to: URL(fileURLWithPath: excludeFile))
  }
}
