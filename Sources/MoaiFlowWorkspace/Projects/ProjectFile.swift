import Foundation
package import MoaiFlow

/// A file of a project, under the one name that reservations use for it.
///
/// All paths to a file give the same name: through symbolic links, through `..`, in another letter case on a
/// case-insensitive disk, and in any worktree of the repository. The file does not have to exist.
package struct ProjectFile: Hashable, Sendable {
  /// The path from the project's root, in Unicode normalization form C. Empty for the root itself.
  package let name: String
  /// The project's root in the working tree that contains this copy of the file.
  package let root: String

  package var path: String { PathName.joining(root, name) }

  /// The pattern that covers exactly this file.
  package func pattern() throws -> FilePattern {
    let escaped = FilePattern.escaping(name)
    return try FilePattern(escaped == name && !name.hasPrefix("!") ? name : "/" + escaped)
  }

  package init(name: String, root: String) {
    self.name = name.utf8.allSatisfy { $0 < 0x80 } ? name : name.precomposedStringWithCanonicalMapping
    self.root = root
  }

  /// Nil if the file is outside the project.
  ///
  /// - Parameters:
  ///   - folder: the folder that a relative `path` starts from.
  ///   - projectRoot: the project's root in any of its worktrees.
  package init?(_ path: String, from folder: String, in projectRoot: String) {
    guard let file = ProjectFile.resolve(PathName.absolute(path, from: folder)) else { return nil }
    let projectRoot = ProjectFile.spelledAsOnDisk(projectRoot)
    let home = GitCheckout(containing: projectRoot)
    for ancestor in PathName.ancestry(of: file) {
      guard let rest = PathName.relative(file, to: ancestor) else { continue }
      if PathName.same(ancestor, projectRoot) {
        self.init(name: rest, root: projectRoot)
        return
      }
      guard let checkout = GitCheckout(at: ancestor) else { continue }
      if let home, PathName.same(checkout.commonFolder, home.commonFolder) {
        let root = PathName.joining(ancestor, PathName.relative(projectRoot, to: home.root) ?? "")
        guard let name = PathName.relative(file, to: root) else { return nil }
        self.init(name: name, root: root)
        return
      }
      guard checkout.isLinked else { continue }
      // A worktree of a submodule, or of a repository below the project's root.
      if let main = checkout.mainRoot,
        let inMain = ProjectFile(PathName.joining(main, rest), from: "/", in: projectRoot)
      {
        self.init(name: inMain.name, root: ancestor)
        return
      }
      if checkout.mainRoot == nil, PathName.relative(checkout.commonFolder, to: projectRoot) != nil {
        self.init(name: rest, root: ancestor)
        return
      }
    }
    return nil
  }

  /// The absolute path without symbolic links. A link to a missing file leads to the file that a write would create.
  package static func resolve(_ path: String) -> String? {
    var missing: [String] = []
    var place = path
    var links = 0
    while FileKind.real(place) == nil {
      if let target = try? FileManager.default.destinationOfSymbolicLink(atPath: place) {
        links += 1
        guard links <= 40 else { return nil }
        place = PathName.absolute(target, from: PathName.folder(of: place))
        continue
      }
      guard let name = PathName.components(of: place).last, place.utf8.first == UInt8(ascii: "/") else { return nil }
      missing.append(name)
      place = PathName.folder(of: place)
    }
    guard var resolved = FileKind.real(place).map(spelledAsOnDisk) else { return nil }
    for name in missing.reversed() where name != "." {
      // Clients remove `missing/..` before they open a path.
      let next = name == ".." ? PathName.folder(of: resolved) : PathName.of(name, in: resolved)
      resolved = FileKind.real(next) ?? next
    }
    return resolved
  }

  /// A disk that treats `A.swift` and `a.swift` as one file must give them one name.
  private static func spelledAsOnDisk(_ path: String) -> String {
    var spelled = "/"
    for name in PathName.components(of: path) {
      func inode(_ name: String) -> UInt64? { FileStamp(PathName.of(name, in: spelled))?.inode }
      let other = name.contains(where: \.isUppercase) ? name.lowercased() : name.uppercased()
      var own = name
      if other != name, let number = inode(other), inode(name) == number,
        let names = try? FileManager.default.contentsOfDirectory(atPath: spelled), !names.contains(name)
      {
        own = names.first { inode($0) == number } ?? name
      }
      spelled = PathName.of(own, in: spelled)
    }
    return spelled
  }
}
