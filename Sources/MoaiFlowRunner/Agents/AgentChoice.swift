import Foundation
import MoaiFlow
package import MoaiFlowWorkspace

/// An agent as the user names it in `--with`, `--review` or `--command`.
package struct AgentChoice: Equatable, Sendable, CustomStringConvertible {
  package enum Kind: String, Sendable { case claude, codex, acp, command }

  package let kind: Kind
  /// The extra arguments of Claude Code or Codex, or else the shell command.
  package let text: String

  package init(command: String) { (kind, text) = (.command, command) }

  /// Reads `claude [ARGUMENTS]`, `codex [ARGUMENTS]`, `acp:COMMAND` or `command:COMMAND`.
  package init(_ value: String, option: String) throws(WorkspaceError) {
    let name = value.prefix { $0 != ":" && !$0.isWhitespace }
    let rest = value[name.endIndex...]
    text = rest.dropFirst().trimmingCharacters(in: .whitespacesAndNewlines)
    switch Kind(rawValue: String(name)) {
    case let kind? where (kind == .claude || kind == .codex) && rest.first != ":": self.kind = kind
    case let kind? where (kind == .acp || kind == .command) && rest.first == ":" && !text.isEmpty: self.kind = kind
    default:
      let forms = "claude, codex, acp:COMMAND or command:COMMAND"
      throw WorkspaceError(.usage, "\(option) must be \(forms), not '\(value.harmless)'")
    }
  }

  /// The capability that selects this agent for a task. For ACP it is the program's name.
  package var name: String {
    guard kind == .acp else { return kind.rawValue }
    let program = PathName.components(of: ShellWord.words(of: text).first ?? "").last ?? ""
    let name = program.filter { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }.drop { $0 == "-" }
    return name.isEmpty ? kind.rawValue : String(name.prefix(32))
  }

  package var description: String {
    switch kind {
    case .claude: "Claude Code"
    case .codex: "Codex"
    case .acp: "the ACP agent \(name)"
    case .command: ShellWord.quoted(text)
    }
  }

  var namesCodexProfile: Bool {
    kind == .codex && ShellWord.words(of: text).contains { $0.hasPrefix("-p") || $0.hasPrefix("--profile") }
  }

  /// Agents with the same key use the same account, so they share its usage limit.
  var accountKey: String { kind == .claude || kind == .codex ? kind.rawValue : text }

  /// The advice for the user after the provider has rejected the credentials.
  var loginAdvice: String {
    switch kind {
    case .claude: "run 'claude' and log in, or set ANTHROPIC_API_KEY"
    case .codex: "run 'codex login', with --with-api-key for a key. For another provider, pass its key with --env NAME"
    case .acp, .command: "log in to the agent, or pass its key with --env NAME"
    }
  }
}
