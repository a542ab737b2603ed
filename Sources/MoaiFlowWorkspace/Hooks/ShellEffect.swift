import Foundation
import MoaiFlow

/// A change to files that can be recognized from the text of a shell command.
///
/// This prevents accidents and is not a sandbox. ``ShellSnapshot`` detects other changes after the command has run.
package enum ShellEffect: Equatable, Sendable {
  /// A patch in Codex's format changes the file. It counts as an edit.
  case patches(String)
  /// The command writes, moves or deletes this file or folder.
  case changes(String)
  /// A git command discards uncommitted work.
  case discards(GitDiscard)

  /// Words that come before the real command.
  private static let prefixes: Set = [
    "sudo", "env", "command", "exec", "nohup", "time", "timeout", "nice", "if", "then", "else", "elif", "do", "while",
    "!", "{",
  ]

  /// The effects of a script, with absolute paths.
  ///
  /// - Parameter folder: the folder in which it starts.
  package static func all(in script: String, from folder: String, nesting: Int = 0) -> [ShellEffect] {
    var effects: [ShellEffect] = []
    // The working folder of each open subshell. Nil: a `cd` went to an unknown place.
    var folders: [String?] = [folder]
    var hasReadPatch = false
    for command in ShellScanner.commands(in: script) {
      folders = Array(folders.prefix(command.depth + 1))
      let current = folders[folders.count - 1]
      folders += repeatElement(current, count: min(command.depth, 64) + 1 - min(folders.count, 65))
      let words = Array(command.words.drop { isPrefix($0.text) })
      let name = words.first.flatMap { PathName.components(of: $0.text).last } ?? ""
      let arguments = Array(words.dropFirst())
      effects += command.outputs.flatMap { paths(of: $0, from: current) }.map { .changes($0) }
      switch name {
      case "cd", "pushd":
        folders[folders.count - 1] = operands(arguments).first.flatMap { paths(of: $0, from: current).first }
      case "sh", "bash", "zsh", "dash":
        guard nesting < 4, let current else { continue }
        let flag = arguments.firstIndex { $0.text.hasPrefix("-") && !$0.text.hasPrefix("--") && $0.text.contains("c") }
        let inner = flag.flatMap { arguments.dropFirst($0 + 1).first?.text } ?? command.input
        effects += all(in: inner, from: current, nesting: nesting + 1)
      case "apply_patch", "applypatch":
        // The patch may also come through a pipe or a variable, so look at the whole script.
        let texts = [hasReadPatch ? command.input : script] + arguments.map(\.text)
        hasReadPatch = true
        effects += texts.flatMap(ToolCall.files(inPatch:)).flatMap { paths(of: .init(text: $0), from: current) }
          .map { .patches($0) }
      case "git": effects += gitEffects(arguments, input: command.input, from: current)
      case "patch": effects += diffEffects(arguments, input: command.input, from: current)
      default: effects += changedFiles(by: name, arguments, from: current).map { .changes($0) }
      }
    }
    return effects
  }

  private static func changedFiles(by name: String, _ arguments: [ShellScanner.Word], from folder: String?) -> [String]
  {
    let operands = operands(arguments)
    func files(_ words: some Sequence<ShellScanner.Word>) -> [String] { words.flatMap { paths(of: $0, from: folder) } }
    switch name {
    case "rm", "unlink", "tee", "truncate": return files(operands)
    case "sed", "perl":
      let isInPlace = arguments.contains {
        $0.text.hasPrefix("--in-place")
          || $0.text.first == "-" && $0.text.dropFirst().drop(while: "Ernpsuz0l".contains).first == "i"
      }
      // The first operand is the script.
      return isInPlace ? files(operands.dropFirst()).filter { FileKind(at: $0) == .file } : []
    case "mv", "cp":
      guard operands.count >= 2, !arguments.contains(where: { $0.text == "-t" }) else { return [] }
      let sources = files(operands.dropLast())
      let targets = files(operands.suffix(1)).flatMap { target in
        FileKind(at: target) == .folder
          ? sources.compactMap { PathName.components(of: $0).last }.filter { $0 != "." }.map {
            PathName.of($0, in: target)
          }
          : [target]
      }
      // Copying a folder onto another one only changes the files that both have.
      return name == "mv" ? sources + targets : targets.filter { FileKind(at: $0) != .folder }
    default: return []
    }
  }

  private static func gitEffects(_ words: [ShellScanner.Word], input: String, from start: String?) -> [ShellEffect] {
    var (rest, folder) = (words[...], start)
    while let option = rest.first?.text, option.hasPrefix("-") {
      rest.removeFirst()
      guard option == "-C" || option == "-c", let value = rest.popFirst() else { continue }
      if option == "-C" { folder = paths(of: value, from: folder).first }
    }
    guard let verb = rest.popFirst()?.text, let folder else { return [] }
    let arguments = Array(rest)
    switch verb {
    case "apply": return diffEffects(arguments, input: input, from: folder)
    case "rm" where arguments.contains { $0.text == "--cached" }: return []
    case "rm", "mv": return changedFiles(by: verb, arguments, from: folder).map { .changes($0) }
    default: return GitDiscard(verb, arguments, in: folder).map { [.discards($0)] } ?? []
    }
  }

  /// The files of a unified diff that is in a here-document or in a file.
  private static func diffEffects(_ arguments: [ShellScanner.Word], input: String, from folder: String?)
    -> [ShellEffect]
  {
    let previews = ["--check", "--stat", "--numstat", "--dry-run", "--cached"]
    guard !arguments.contains(where: { previews.contains($0.text) }) else { return [] }
    let diffs = [input] + operands(arguments).flatMap { paths(of: $0, from: folder) }.compactMap(SmallFile.text)
    return diffs.flatMap { $0.split(whereSeparator: \.isNewline) }
      .filter { $0.hasPrefix("--- a/") || $0.hasPrefix("+++ b/") }
      .flatMap { paths(of: .init(text: String($0.dropFirst(6).prefix { $0 != "\t" })), from: folder) }
      .map { .changes($0) }
  }

  /// The arguments that are not options.
  static func operands(_ arguments: [ShellScanner.Word]) -> [ShellScanner.Word] {
    let end = arguments.firstIndex { $0.text == "--" } ?? arguments.count
    return arguments[..<end].filter { !$0.text.hasPrefix("-") } + arguments.dropFirst(end + 1)
  }

  /// The absolute paths that a word expands to. Empty if they are unknown.
  private static func paths(of word: ShellScanner.Word, from folder: String?) -> [String] {
    guard !word.isDynamic, !word.text.isEmpty, let start = word.text.hasPrefix("/") ? "/" : folder else { return [] }
    let path = PathName.absolute(HomeFolder.expanding(word.text), from: start)
    guard word.isGlob else { return [path] }
    let pattern =
      path == word.text || word.text.hasPrefix("~") ? path : PathName.of(word.text, in: FilePattern.escaping(start))
    var matches = glob_t()
    defer { globfree(&matches) }
    guard glob(pattern, GLOB_BRACE | GLOB_NOSORT, nil, &matches) == 0 else { return [] }
    return (0..<Int(matches.gl_pathc)).compactMap { matches.gl_pathv[$0].map { String(cString: $0) } }.sorted()
  }

  /// Options and numbers belong to a prefix, as in `timeout 60` or `env -i`. No program's name begins with either.
  private static func isPrefix(_ word: String) -> Bool {
    prefixes.contains(word) || isAssignment(word) || word.first.map { $0 == "-" || $0.isNumber } ?? false
  }

  private static func isAssignment(_ word: String) -> Bool {
    let name = word.prefix { $0 == "_" || $0.isASCII && ($0.isLetter || $0.isNumber) }
    return !name.isEmpty && word.dropFirst(name.count).first == "="
  }
}
