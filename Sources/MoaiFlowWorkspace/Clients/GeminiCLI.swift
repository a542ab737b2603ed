import MoaiFlowSetup

extension CodingAgent {
  /// Not tested with the real client. Source: google-gemini/gemini-cli, docs/tools/mcp-server.md and docs/hooks/reference.md.
  static let geminiCLI = CodingAgent(
    name: "gemini", title: "Gemini CLI", kind: .gemini, programs: ["gemini"], traces: [".gemini", "GEMINI.md"],
    userInstructions: { $0.geminiFolder + "/GEMINI.md" },
    files: { scope in
      // Timeouts are in milliseconds.
      func hook(_ event: String, _ moment: HookMoment) -> SetupPart {
        scope.hook(event, .hook(moment, "gemini"), name: "swarm", timeout: 10_000)
      }
      // Gemini CLI hides variables with TOKEN in their name from a server unless they are listed.
      var fields: [(name: String, value: SetupValue)] = [("env", ["MOAI_FLOW_TOKEN": "$MOAI_FLOW_TOKEN"])]
      if scope.allowsTools { fields.append(("trust", true)) }
      return [
        SetupWish(
          name: scope.file(".gemini", user: scope.geminiFolder) + "/settings.json",
          parts: [
            SetupPart(place: .field(["mcpServers", "swarm"]), value: .fields(scope.server([], fields))),
            hook("SessionStart", .sessionStart), hook("SessionEnd", .sessionEnd),
            scope.hook(
              "BeforeTool", .editGuard("gemini"), matcher: "write_file|replace|run_shell_command", name: "swarm-guard",
              timeout: 10_000),
            hook("AfterTool", .afterTool),
          ])
      ]
    },
    nextStep: "reads these settings only in a trusted folder")
}

extension SetupScope {
  /// `GEMINI_CLI_HOME` replaces the home folder, not `.gemini` itself.
  var geminiFolder: String {
    HomeFolder.absolutePath(in: "GEMINI_CLI_HOME", environment).map { $0 + "/.gemini" } ?? ".gemini"
  }
}
