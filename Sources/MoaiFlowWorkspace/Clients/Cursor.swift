import MoaiFlowSetup

extension CodingAgent {
  /// Not tested with the real client. Source: cursor.com/docs, pages on MCP, hooks and CLI permissions, 2026-11.
  static let cursor = CodingAgent(
    name: "cursor", title: "Cursor", kind: .cursor, programs: ["cursor", "cursor-agent"], traces: [".cursor"],
    userInstructions: nil,
    files: { scope in
      // Cursor treats a hook without output as broken.
      func hook(_ event: String, _ moment: HookMoment) -> SetupPart {
        scope.hook(event, .hook(moment, "cursor"), fallback: "echo {}") { ["command": $0, "timeout": 10] }
      }
      let editGuard = scope.hook("preToolUse", .editGuard("cursor"), fallback: #"echo '{"permission": "allow"}'"#) {
        ["command": $0, "matcher": "Write|Delete|Shell", "timeout": 10]
      }
      // Cursor may start a server in the home folder, and with few variables.
      let variables = SetupValue.fields(SetupScope.variables.map { ($0, .text("${env:\($0)}")) })
      let server = scope.server(["--project", "${workspaceFolder}"], [("env", variables)])
      let permission = SetupWish(
        name: scope.file(".cursor/cli.json", user: ".cursor/cli-config.json"), seed: ["permissions": ["deny": []]],
        parts: [SetupPart(place: .element(["permissions", "allow"], holding: "Mcp(swarm:*)"), value: "Mcp(swarm:*)")])
      return [
        SetupWish(
          name: ".cursor/mcp.json",
          parts: [SetupPart(place: .field(["mcpServers", "swarm"]), value: .fields([("type", "stdio")] + server))]),
        SetupWish(
          name: ".cursor/hooks.json", seed: ["version": 1],
          parts: [
            hook("sessionStart", .sessionStart), hook("sessionEnd", .sessionEnd), editGuard,
            hook("postToolUse", .afterTool),
          ]),
      ] + (scope.allowsTools ? [permission] : [])
    },
    nextStep: "asks once whether the server may start")
}
