import MoaiFlowSetup

extension CodingAgent {
  /// Versions 1 and 2 both read this form of a server, and allow its tools by default. Their hooks are JavaScript plugins
  /// with incompatible interfaces, so `init` installs none.
  ///
  /// Not tested with the real client. Source: anomalyco/opencode, docs on MCP servers and instructions.
  static let openCode = CodingAgent(
    name: "opencode", title: "opencode", kind: .opencode, programs: ["opencode"],
    traces: [".opencode", "opencode.json", "opencode.jsonc", ".config/opencode"],
    userInstructions: { scope in
      // opencode reads Claude Code's file only while it has none of its own.
      let (own, fallback) = (scope.configFolder + "/opencode/AGENTS.md", ".claude/CLAUDE.md")
      return !scope.exists(own) && scope.exists(fallback) ? fallback : own
    },
    files: { scope in
      let folders = scope.isForUser ? [scope.configFolder + "/opencode/"] : ["", ".opencode/"]
      let names = folders.flatMap { [$0 + "opencode.json", $0 + "opencode.jsonc"] }
      let command = SetupValue.list(scope.launcher.command(["mcp"]).map { .text($0) })
      let server = SetupPart(
        place: .field(["mcp", "swarm"]), value: ["type": "local", "command": command, "enabled": true])
      let rules = SetupPart(place: .element(["instructions"], holding: "CLAUDE.md"), value: "CLAUDE.md")
      let keepsRules = AgentInstructions.agentsFileWouldHideClaudeFile(in: scope)
      return [
        SetupWish(name: names.first(where: scope.exists) ?? names[0], parts: [server] + (keepsRules ? [rules] : []))
      ]
    },
    nextStep: "has no command hooks, so its edits are not guarded")
}

extension SetupScope {
  var configFolder: String { folder("XDG_CONFIG_HOME", or: ".config") }
}
