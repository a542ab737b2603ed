import Foundation
import MoaiFlow

/// A git command that removes uncommitted changes from the working tree, such as `git stash` or `git reset --hard`.
package struct GitDiscard: Equatable, Sendable {
  /// The command's short name for messages, such as `git stash`.
  package let name: String
  let folder: String
  /// Empty for the whole working tree.
  private(set) var pathspecs: [String] = []
  /// Which kinds of files it removes.
  private(set) var modified = true
  private(set) var untracked = false
  private(set) var ignored = false

  /// Nil if the command discards nothing.
  init?(_ verb: String, _ arguments: [ShellScanner.Word], in folder: String) {
    name = "git \(verb)"
    self.folder = folder
    let separator = arguments.firstIndex { $0.text == "--" }
    let options = arguments[..<(separator ?? arguments.count)].map(\.text)
    func has(_ letter: Character?, _ long: String?) -> Bool {
      options.contains { option in
        option == long || option.first == "-" && !option.hasPrefix("--") && letter.map(option.contains) ?? false
      }
    }
    /// The operands, without the values of these options.
    func operands(skipping valued: Set<String>) -> [ShellScanner.Word] {
      ShellEffect.operands(
        arguments.indices.filter { $0 == 0 || !valued.contains(arguments[$0 - 1].text) }.map { arguments[$0] })
    }
    guard !has(nil, "--help") else { return nil }
    var paths: [ShellScanner.Word] = []
    switch verb {
    case "stash":
      let action = options.first.flatMap { $0.hasPrefix("-") ? nil : $0 }
      guard action == nil || action == "push" || action == "save" else { return nil }
      ignored = has("a", "--all")
      untracked = ignored || has("u", "--include-untracked")
      if action != "save" {
        paths = Array(operands(skipping: ["-m", "--message", "-um"]).dropFirst(action == nil ? 0 : 1))
      }
    case "checkout":
      let named = operands(skipping: ["-b", "-B"])
      // Without `--`, an operand that is not a file is a branch, and git refuses to overwrite changes when it switches.
      paths =
        separator.map { Array(arguments[($0 + 1)...]) }
        ?? named.filter {
          $0.isGlob || $0.text.hasPrefix(":") || FileStamp(PathName.absolute($0.text, from: folder)) != nil
        }
      guard !paths.isEmpty || has("f", "--force") else { return nil }
    case "restore":
      guard !has("S", "--staged") || has("W", "--worktree") else { return nil }
      paths = operands(skipping: ["-s", "--source"])
    case "switch": guard has("f", "--force") || has(nil, "--discard-changes") else { return nil }
    case "reset": guard has(nil, "--hard") else { return nil }
    case "clean":
      guard !has("n", "--dry-run") else { return nil }
      (modified, untracked, ignored) = (false, !has("X", nil), has("x", nil) || has("X", nil))
      paths = operands(skipping: ["-e", "--exclude"])
      if paths.isEmpty { paths = [.init(text: ".")] }
    default: return nil
    }
    // An unknown path may be any file.
    pathspecs = paths.contains(where: \.isDynamic) ? [] : paths.map(\.text)
  }

  /// The absolute paths of the files whose uncommitted contents the command would remove.
  package func affectedFiles(timeout: Duration) throws(WorkspaceError) -> [String] {
    guard let real = FileKind.real(folder), let checkout = GitCheckout(containing: real) else { return [] }
    let status =
      ["status", "--porcelain", "-z", "--no-renames", "--untracked-files=\(untracked || ignored ? "all" : "no")"]
      + (ignored ? ["--ignored=matching"] : []) + ["--"] + pathspecs
    return try Git(in: folder, timeout: timeout).run(status).utf8.split(separator: 0).compactMap { entry in
      let isAffected =
        switch entry.first {
        case UInt8(ascii: "?"): untracked
        case UInt8(ascii: "!"): ignored
        default: modified
        }
      return isAffected ? PathName.of(String(decoding: entry.dropFirst(3), as: UTF8.self), in: checkout.root) : nil
    }
  }
}
