import Foundation
import MoaiFlow

/// A working tree of a git repository.
///
/// It is read from the files that gitrepository-layout(5) describes. Hooks look up a checkout on every tool call, which is
/// too often to run `git`.
package struct GitCheckout: Equatable, Sendable {
  /// The top folder of the working tree.
  package let root: String
  /// The folder with this working tree's `HEAD` and index.
  package let gitFolder: String
  /// The folder that all working trees of the repository share. It identifies the clone.
  package let commonFolder: String

  /// Nil if `folder` is not the top of a working tree, or if its repository is missing.
  ///
  /// - Parameter folder: an absolute path without symbolic links.
  package init?(at folder: String) {
    guard let named = GitCheckout.gitFolder(of: folder), FileKind(at: named) == .folder,
      let gitFolder = FileKind.real(named)
    else { return nil }
    let common = GitCheckout.path(in: PathName.of("commondir", in: gitFolder), from: gitFolder)
    root = folder
    self.gitFolder = gitFolder
    commonFolder = common.flatMap(FileKind.real) ?? gitFolder
  }

  /// The innermost working tree that contains a folder.
  package init?(containing folder: String) {
    guard let checkout = PathName.ancestry(of: folder).lazy.compactMap(GitCheckout.init(at:)).first else { return nil }
    self = checkout
  }

  /// Whether `git worktree add` created it.
  package var isLinked: Bool { !PathName.same(gitFolder, commonFolder) }

  /// The top of the repository's main working tree.
  ///
  /// Nil for a linked worktree of a bare repository, or of one made with `--separate-git-dir`: git does not record it.
  package var mainRoot: String? {
    guard isLinked else { return root }
    if let path = coreSetting("worktree") { return FileKind.real(PathName.absolute(path, from: commonFolder)) }
    guard PathName.components(of: commonFolder).last == ".git", coreSetting("bare") != "true" else { return nil }
    return PathName.folder(of: commonFolder)
  }

  /// The tops of the repository's linked worktrees, ordered by name.
  package var linkedRoots: [String] {
    let folder = PathName.of("worktrees", in: commonFolder)
    return ((try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []).sorted().compactMap { name in
      let own = PathName.of(name, in: folder)
      return GitCheckout.path(in: PathName.of("gitdir", in: own), from: own).map(PathName.folder(of:))
        .flatMap(FileKind.real)
    }
  }

  /// Whether the repository is a submodule of another one, as opposed to an independent clone.
  var isSubmodule: Bool {
    guard let main = mainRoot, let outer = GitCheckout(containing: PathName.folder(of: main)),
      let path = PathName.relative(main, to: outer.root), !path.isEmpty
    else { return false }
    if PathName.relative(commonFolder, to: PathName.of("modules", in: outer.gitFolder)) != nil { return true }
    return GitCheckout.settings(in: PathName.of(".gitmodules", in: outer.root)).contains {
      $0.name == "path" && $0.value == path
    }
  }

  /// The repository that a linked worktree at `folder` names, if that repository is missing.
  static func missingRepository(of folder: String) -> String? {
    guard let named = gitFolder(of: folder), FileKind(at: named) != .folder,
      PathName.components(of: named).dropLast().last == "worktrees"
    else { return nil }
    return named
  }

  // MARK: Reading git's files

  private static func gitFolder(of folder: String) -> String? {
    let entry = PathName.of(".git", in: folder)
    let kind = FileKind(at: entry)
    guard kind == .folder || kind == .file, !FileKind.isForeign(entry, in: folder) else { return nil }
    return kind == .folder ? entry : path(in: entry, after: "gitdir: ", from: folder)
  }

  /// Reads a file that holds one path after `prefix`. The path may be relative to `folder`.
  private static func path(in file: String, after prefix: String = "", from folder: String) -> String? {
    guard let contents = SmallFile.read(file, limit: 8_192), contents.starts(with: prefix.utf8) else { return nil }
    var bytes = contents.dropFirst(prefix.utf8.count)
    while let last = bytes.last, last == UInt8(ascii: "\n") || last == UInt8(ascii: "\r") { bytes.removeLast() }
    return bytes.isEmpty ? nil : PathName.absolute(String(decoding: bytes, as: UTF8.self), from: folder)
  }

  private func coreSetting(_ name: String) -> String? {
    ["config.worktree", "config"].lazy.compactMap { file in
      GitCheckout.settings(in: PathName.of(file, in: commonFolder)).last { $0.section == "[core]" && $0.name == name }
    }.first?.value
  }

  /// The `name = value` lines of a configuration file, in the form that git itself writes.
  private static func settings(in file: String) -> [(section: String, name: String, value: String)] {
    var section = ""
    return (SmallFile.text(file) ?? "").split(whereSeparator: \.isNewline).compactMap { line in
      let parts = line.split(separator: "=", maxSplits: 1).map { $0.trimmingCharacters(in: [" ", "\t", "\""]) }
      if let first = parts.first, first.hasPrefix("[") { section = first.lowercased() }
      return parts.count == 2 ? (section, parts[0].lowercased(), parts[1]) : nil
    }
  }
}
