import MoaiFlowSetup

extension CodingAgent {
  /// VS Code's agent runs GitHub Copilot's hooks. No project file can approve its tools.
  ///
  /// Not tested with the real client. Source: microsoft/vscode-docs, mcp-configuration.md and hooks.md; GitHub's Copilot
  /// hooks reference.
  static let vsCode = CodingAgent(
    name: "vscode", title: "VS Code", kind: .copilot, programs: ["code"], traces: [".vscode"], userInstructions: nil,
    files: { scope in
      #if os(macOS)
        let user = "Library/Application Support/Code/User/mcp.json"
      #else
        let user = scope.configFolder + "/Code/User/mcp.json"
      #endif
      func hook(_ event: String, _ arguments: [String]) -> SetupPart {
        scope.hook(event, arguments) { ["type": "command", "bash": $0, "timeoutSec": 10] }
      }
      return [
        SetupWish(
          name: scope.file(".vscode/mcp.json", user: user),
          parts: [SetupPart(place: .field(["servers", "swarm"]), value: .fields([("type", "stdio")] + scope.server()))]),
        SetupWish(
          name: scope.file(".github", user: scope.folder("COPILOT_HOME", or: ".copilot")) + "/hooks/moai-flow.json",
          seed: ["version": 1],
          parts: [
            hook("sessionStart", .hook(.sessionStart, "vscode")), hook("sessionEnd", .hook(.sessionEnd, "vscode")),
            hook("preToolUse", .editGuard("vscode")), hook("postToolUse", .hook(.afterTool, "vscode")),
          ]),
      ]
    },
    nextStep: "asks once whether the server may start, and before each tool until you allow the server's tools")
}
