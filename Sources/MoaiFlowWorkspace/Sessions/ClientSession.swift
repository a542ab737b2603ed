import Foundation
import MoaiCRDT
package import MoaiFlow

/// One conversation in a coding agent, identified by the id that the client itself provides.
package struct ClientSession: Hashable, Sendable {
  package let client: ClientKind
  /// Nil if the client sent none.
  package let id: String?
  /// Claude Code's process. It keeps its MCP servers when `/clear` or `/resume` changes the session id.
  package var process: ProcessIdentity?

  package init(_ client: ClientKind, id: String?, process: ProcessIdentity? = nil) {
    self.client = client
    self.id = id.flatMap { $0.isEmpty ? nil : $0 }
    self.process = process
  }

  /// The agent name that follows from the id. Hooks and MCP servers compute it independently and get the same one.
  package var derivedAgent: AgentID? {
    guard let id else { return nil }
    let letters = id.filter { $0.isASCII && ($0.isLetter || $0.isNumber) }.prefix(8).lowercased()
    // Claude Code's ids are random. Codex's begin with a timestamp, so two windows share their first eight digits.
    let suffix = client == .claude && letters.count >= 4 ? letters : String(SmallFile.name(for: id).prefix(8))
    return try? AgentID("\(client.rawValue)-\(suffix)")
  }

  /// Whether an idle hook may wait for news. Other clients, and headless Claude Code, would wait for the hook.
  package func canBeWoken(_ environment: [String: String]) -> Bool {
    guard client == .claude else { return client == .codex }
    if let attended = environment["CLAUDE_CODE_SESSION_ATTENDED"] { return attended != "0" }
    return environment["CLAUDE_CODE_ENTRYPOINT"]?.hasPrefix("sdk") != true
  }

  // MARK: Sources of an id

  /// The session of a hook.
  package init(hook input: HookInput, environment: [String: String]) {
    self.init(input.client, id: input.sessionID)
    // A client that runs in Claude Code's shell inherits these variables from it.
    let isOwnEnvironment = environment["CLAUDE_CODE_SESSION_ID"].map { $0.isEmpty || $0 == id } ?? true
    if client == .claude, isOwnEnvironment { process = ProcessIdentity(number: environment["CLAUDE_PID"]) }
  }

  /// The session of an MCP server that Claude Code started. Nil under any other client.
  ///
  /// - Parameter clientName: the name that the client gave in its first message.
  package init?(serverEnvironment environment: [String: String], clientName: String?) {
    // Claude Code sets CLAUDE_CODE_CHILD_SESSION in its shell but not for its MCP servers.
    guard let id = environment["CLAUDE_CODE_SESSION_ID"], !id.isEmpty, environment["CLAUDE_CODE_CHILD_SESSION"] == nil,
      ClientKind(mcpClient: clientName) ?? .claude == .claude
    else { return nil }
    self.init(.claude, id: id, process: ProcessIdentity(getppid()))
  }

  /// The session of an MCP request from Codex. A subagent has its own `threadId` and its parent's `sessionId`.
  package init?(request: StateValue) {
    let meta = request["params"]?["_meta"]
    guard let id = meta?["sessionId"]?.stringValue ?? meta?["threadId"]?.stringValue, !id.isEmpty else { return nil }
    self.init(.codex, id: id)
  }

  /// The sessions whose shell runs this process. There are several if one client was started from another.
  package static func enclosing(_ environment: [String: String]) -> [ClientSession] {
    let identified = [
      ClientSession(
        .claude, id: environment["CLAUDE_CODE_SESSION_ID"], process: ProcessIdentity(number: environment["CLAUDE_PID"])),
      ClientSession(.codex, id: environment["CODEX_SESSION_ID"] ?? environment["CODEX_THREAD_ID"]),
    ].filter { $0.id != nil }
    let anonymous = [(ClientKind.cursor, "CURSOR_AGENT"), (.gemini, "GEMINI_CLI"), (.opencode, "OPENCODE")]
    return identified + anonymous.filter { environment[$0.1] != nil }.map { ClientSession($0.0, id: nil) }
  }
}

/// A family of coding agents that share a hook format and an MCP client.
package enum ClientKind: String, CaseIterable, Sendable {
  case claude, codex, cursor, gemini, opencode, cline
  /// GitHub Copilot, in VS Code or on the command line.
  case copilot

  /// Whether the client gives its MCP servers the session id that its hooks receive.
  var identifiesSessionToServer: Bool { self == .claude || self == .codex }

  /// Recognizes the `clientInfo.name` of an MCP client.
  package init?(mcpClient name: String?) {
    let name = ClientKind.agentPrefix(for: name)
    let isCopilot = name.contains("copilot") || name.hasPrefix("visual-studio-code")
    guard let kind = ClientKind.allCases.first(where: { name.hasPrefix($0.rawValue) }) ?? (isCopilot ? .copilot : nil)
    else { return nil }
    self = kind
  }

  /// The start of the numbered agent names of an MCP client, such as `codex` for `codex-mcp-client`.
  package static func agentPrefix(for clientName: String?) -> String {
    var words = (clientName ?? "").lowercased().split { !($0.isASCII && ($0.isLetter || $0.isNumber)) }
    while words.count > 1, let last = words.last, last == "client" || last == "mcp" { words.removeLast() }
    let name = words.joined(separator: "-").prefix(32)
    return name.isEmpty ? "agent" : String(name)
  }
}
