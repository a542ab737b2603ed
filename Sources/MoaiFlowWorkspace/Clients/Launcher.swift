import Foundation
import MoaiFlow
import MoaiFlowSetup

/// How a client's configuration starts `moai-flow`.
package enum Launcher: Equatable, Sendable {
  case onPath
  /// Through the clone's git setting ``gitSetting``, so that a committed file contains no path of this machine.
  case gitConfig
  /// For files that are never committed.
  case absolute(String)

  package static let gitSetting = "moai-flow.program"

  private static let lookup = "$(git config \(gitSetting) || echo moai-flow)"
  private static let serverPrefix = ["sh", "-c", "exec \"\(lookup)\" \"$@\"", "moai-flow"]

  /// The path by which this program must be started. Nil if its name finds it in every shell.
  static func requiredPath(_ environment: [String: String]) -> String? {
    let own = CurrentProgram.path
    guard let found = ProgramPath(environment).find("moai-flow"), FileKind.real(found) == FileKind.real(own) else {
      return own
    }
    // A Python virtual environment is on the PATH only while it is active.
    let settings = PathName.of("pyvenv.cfg", in: PathName.folder(of: PathName.folder(of: found)))
    return FileKind(at: settings) == .none ? nil : found
  }

  /// The program and arguments of an MCP server entry.
  func command(_ arguments: [String]) -> [String] {
    switch self {
    case .onPath: ["moai-flow"] + arguments
    case .gitConfig: Launcher.serverPrefix + arguments
    case .absolute(let path): [path] + arguments
    }
  }

  /// A shell command for a hook. It exits 0 if `moai-flow` is not installed, because some clients block the tool otherwise.
  ///
  /// - Parameter fallback: the command to run if the program is missing or fails. Nil keeps the program's exit code.
  func hook(_ arguments: [String], fallback: String?) -> String {
    let program =
      switch self {
      case .onPath: "moai-flow"
      case .gitConfig: "\"\(Launcher.lookup)\""
      case .absolute(let path): ShellWord.quoted(path)
      }
    let call = ([program] + arguments.map(ShellWord.quoted)).joined(separator: " ")
    guard let fallback else { return "! command -v \(program) >/dev/null || \(call)" }
    // Checking first would run git twice on every tool call.
    return (self == .gitConfig ? "" : "command -v \(program) >/dev/null && ") + "\(call) || \(fallback)"
  }

  /// Splits the words of a command that any version of `init` wrote. Nil for a command of another form.
  static func parse(_ words: [String]) -> (launcher: Launcher, arguments: [String])? {
    if words.starts(with: serverPrefix) { return (.gitConfig, Array(words.dropFirst(serverPrefix.count))) }
    var words = words[...]
    if words.first == "!" { words.removeFirst() }
    if words.starts(with: ["command", "-v"]) { words = words.dropFirst(5) }
    guard let program = words.popFirst() else { return nil }
    let launcher: Launcher = program == lookup ? .gitConfig : program == "moai-flow" ? .onPath : .absolute(program)
    return (launcher, Array(words.prefix { $0 != "||" }))
  }

  /// The name or path that this launcher runs in a folder.
  func program(in folder: String, _ environment: [String: String]) -> String {
    switch self {
    case .onPath: "moai-flow"
    case .gitConfig:
      (try? Git(in: folder, environment: environment).run(["config", Launcher.gitSetting])) ?? "moai-flow"
    case .absolute(let path): path
    }
  }
}
