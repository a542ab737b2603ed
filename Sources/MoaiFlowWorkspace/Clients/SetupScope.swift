import Foundation
import MoaiFlow
import MoaiFlowSetup

/// The folder that `init` sets up and the user's choices, from which each client's entries follow.
///
/// Entries never name the project: the server and the hooks find it when they run, so the files can be committed.
package struct SetupScope: Sendable {
  /// The variables that select the swarm and the agent. The server and the hooks must see the same values.
  static let variables = [
    "MOAI_FLOW_TOKEN", "MOAI_FLOW_AGENT", "MOAI_FLOW_SWARM", "MOAI_FLOW_HUB", "MOAI_FLOW_DATA", "MOAI_FLOW_ENGINE",
    "MOAI_FLOW_NATS_USER", "MOAI_FLOW_NATS_PASSWORD", "MOAI_FLOW_NATS_CREDENTIALS", "XDG_DATA_HOME",
  ]

  /// The project's working tree or the home folder, as an absolute path without symbolic links.
  let root: String
  let isForUser: Bool
  var launcher: Launcher
  let environment: [String: String]
  /// Whether idle sessions are woken, which costs the user a turn.
  var wakes = false
  /// Whether the swarm's tools may run without a permission prompt.
  var allowsTools = true

  /// The path of a file in the project, or of its counterpart in the home folder.
  func file(_ project: String, user: String) -> String { isForUser ? user : project }

  func exists(_ name: String) -> Bool { FileKind(at: PathName.absolute(name, from: root)) != .none }

  func text(of name: String) -> String? { SmallFile.text(PathName.absolute(name, from: root)) }

  /// The folder that a variable names, or else `standard`, which is relative to the home folder.
  func folder(_ variable: String, or standard: String) -> String {
    HomeFolder.absolutePath(in: variable, environment) ?? standard
  }

  /// The absolute path of one of the user's own files, also when a project is set up.
  func inHome(_ name: String) -> String { PathName.absolute(name, from: environment["HOME"] ?? "/") }

  // MARK: Commands

  /// The `command` and `args` of an MCP server entry, followed by more fields.
  func server(_ arguments: [String] = [], _ fields: [(name: String, value: SetupValue)] = []) -> [(
    name: String, value: SetupValue
  )] {
    let words = launcher.command(["mcp"] + arguments).map { SetupValue.text($0) }
    return [("command", words[0]), ("args", .list(Array(words.dropFirst())))] + fields
  }

  /// A hook's place in a JSON file, and its shell command.
  func hook(
    _ event: String, _ arguments: [String], fallback: String? = "true", as value: (_ command: SetupValue) -> SetupValue
  ) -> SetupPart {
    SetupPart(
      place: .element(["hooks", event], holding: arguments.joined(separator: " ")),
      value: value(.text(launcher.hook(arguments, fallback: fallback))))
  }

  /// A hook in Claude Code's format, which Codex and Gemini CLI share.
  ///
  /// - Parameter timeout: in the client's own unit.
  func hook(_ event: String, _ arguments: [String], matcher: String? = nil, name: String? = nil, timeout: Int)
    -> SetupPart
  {
    hook(event, arguments) { command in
      let named: [(name: String, value: SetupValue)] = name.map { [("name", .text($0))] } ?? []
      let handler = SetupValue.fields(
        named + [("type", "command"), ("command", command), ("timeout", .number(timeout))])
      return .fields((matcher.map { [("matcher", .text($0))] } ?? []) + [("hooks", [handler])])
    }
  }
}

extension [String] {
  static func hook(_ moment: HookMoment, _ client: String) -> [String] {
    ["hook", moment.rawValue, "--client", client]
  }

  static func editGuard(_ client: String) -> [String] { ["guard", "--client", client] }
}
