package import MoaiFlow
import MoaiFlowWorkspace

/// Decides which changes need a person's approval, because they could weaken the check.
package struct ProtectedFiles: Sendable {
  /// The files that a program reads although the command does not name them.
  private static let implicitFiles = [
    "make": ["Makefile", "makefile", "GNUmakefile"], "just": ["justfile", "Justfile", ".justfile"],
    "npm": ["package.json"], "pnpm": ["package.json"], "yarn": ["package.json"],
  ]

  private var patterns: [FilePattern]
  /// The words of the check as paths. Most of them name no file, which is harmless.
  private var paths: Set<String> = [OptionsFile.name, CopiedFiles.listName]
  private var globs: [FilePattern] = []
  private let ignoresCase: Bool

  package init(check: String, patterns: [FilePattern], ignoresCase: Bool = false) {
    self.patterns = patterns
    self.ignoresCase = ignoresCase
    scan(check, in: [""], depth: 0)
    // The scanner skips input redirections and words with variables, such as `< test.sh` and `"$PWD/test.sh"`.
    for piece in check.split(whereSeparator: { $0.isWhitespace || "'\"`<>|&;()".contains($0) }) {
      let name = piece.hasPrefix("$") || piece.hasPrefix("/") ? piece.drop { $0 != "/" }.dropFirst() : piece
      if let path = ProtectedFiles.path(String(name), in: "") { paths.insert(path) }
    }
    guard ignoresCase else { return }
    paths = Set(paths.map { $0.lowercased() })
    self.patterns = patterns.map(\.lowercased)
    globs = globs.map(\.lowercased)
  }

  /// Under a folder or a wildcard that the check names, such as `tests/`, only deletions are protected.
  package func covers(_ change: FileChange) -> Bool {
    let path = ignoresCase ? change.path.lowercased() : change.path
    if paths.contains(path) || patterns.contains(where: { $0.matches(path) }) { return true }
    guard change.new == nil else { return false }
    return globs.contains { $0.matches(path) } || paths.contains { path.utf8.starts(with: "\($0)/".utf8) }
  }

  /// - Parameter folders: all folders in which the script may be running.
  private mutating func scan(_ script: String, in folders: [String], depth: Int) {
    var folders = folders
    for command in ShellScanner.commands(in: script) {
      let words = command.words.filter { !$0.isDynamic }
      for (word, next) in zip(words, words.dropFirst()) where ["cd", "-C"].contains(word.text) && folders.count < 16 {
        folders += folders.compactMap { ProtectedFiles.path(next.text, in: $0) }
      }
      for word in words {
        let program = PathName.components(of: word.text).last ?? ""
        // `--config=FILE` and `FILE::test` name files too.
        let names = [word.text] + word.text.split { "=:".contains($0) }.map(String.init)
        for folder in folders {
          let found = (names + ProtectedFiles.implicitFiles[program, default: []]).compactMap {
            ProtectedFiles.path($0, in: folder)
          }
          if word.isGlob { globs += found.compactMap { try? FilePattern($0) } } else { paths.formUnion(found) }
        }
        // The argument of `sh -c` is a script.
        if depth < 2, word.text.contains(" ") { scan(word.text, in: folders, depth: depth + 1) }
      }
    }
  }

  /// Nil for the project's root and for paths outside the project.
  private static func path(_ name: String, in folder: String) -> String? {
    guard !name.hasPrefix("/") else { return nil }
    var components = PathName.components(of: folder)
    for component in PathName.components(of: name) where component != "." {
      if component != ".." { components.append(component) } else if components.popLast() == nil { return nil }
    }
    return components.isEmpty ? nil : components.joined(separator: "/")
  }
}
