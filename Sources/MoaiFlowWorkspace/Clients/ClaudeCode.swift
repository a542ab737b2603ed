import MoaiCRDT
import MoaiFlow
import MoaiFlowSetup

extension CodingAgent {
  /// Tested with Claude Code 2.1.358. Source: code.claude.com/docs, pages mcp, hooks, settings and memory.
  static let claudeCode = CodingAgent(
    name: "claude", title: "Claude Code", kind: .claude, programs: ["claude"],
    traces: [".claude", ".mcp.json", "CLAUDE.md"], userInstructions: { $0.claudeFolder + "/CLAUDE.md" },
    files: { scope in
      var settings = [
        // Without a timeout, the hooks at the end of a session get 1.5 seconds.
        scope.hook("SessionStart", .hook(.sessionStart, "claude"), timeout: 10),
        scope.hook("SessionEnd", .hook(.sessionEnd, "claude"), timeout: 10),
        scope.hook("PreToolUse", .editGuard("claude"), matcher: "Edit|Write|NotebookEdit|Bash", timeout: 10),
        scope.hook("PostToolUse", .hook(.afterTool, "claude"), timeout: 10),
        // A shell command that exits with an error may have changed files too.
        scope.hook("PostToolUseFailure", .hook(.afterTool, "claude"), timeout: 10),
      ]
      if scope.wakes {
        // It runs in the background and wakes the session with exit code 2.
        settings.append(
          scope.hook("Stop", .hook(.idle, "claude"), fallback: nil) {
            ["hooks": [["type": "command", "command": $0, "asyncRewake": true, "timeout": 86_400]]]
          })
      }
      if scope.allowsTools {
        settings.append(
          SetupPart(place: .element(["permissions", "allow"], holding: "mcp__swarm"), value: "mcp__swarm"))
      }
      return [
        SetupWish(
          name: scope.file(".mcp.json", user: scope.claudeState),
          parts: [SetupPart(place: .field(["mcpServers", "swarm"]), value: .fields(scope.server()))]),
        SetupWish(name: scope.file(".claude", user: scope.claudeFolder) + "/settings.json", parts: settings),
      ]
    },
    nextStep: "asks once whether you trust the folder and the server; answer yes to both",
    obstacles: { $0.claudeObstacles })
}

extension SetupScope {
  var claudeFolder: String { folder("CLAUDE_CONFIG_DIR", or: ".claude") }

  /// The file with the user's servers and the state of each project.
  fileprivate var claudeState: String { claudeFolder == ".claude" ? ".claude.json" : claudeFolder + "/.claude.json" }

  fileprivate var claudeObstacles: [Finding] {
    let title = "Claude Code"
    func json(_ path: String) -> StateValue? {
      SmallFile.read(path, limit: 64 << 20).flatMap { try? JSONText($0) }.flatMap { text in text.root.map(text.plain) }
    }
    let local =
      isForUser ? [] : [".claude/settings.json", ".claude/settings.local.json"].map { PathName.of($0, in: root) }
    var sources = ([inHome(claudeFolder + "/settings.json")] + local).map { (name: $0, json: json($0)) }
    let projects = json(inHome(claudeState))?["projects"]
    if !isForUser { sources.append((inHome(claudeState), projects?[root])) }

    var findings: [Finding] = []
    for (name, json) in sources {
      for list in ["disabledMcpjsonServers", "disabledMcpServers"]
      where json?[list]?.arrayValue?.contains("swarm") == true {
        findings.append(.bad(title, "the server \"swarm\" is turned off", "remove it from \(list) in \(name)"))
      }
      if json?["permissions"]?["deny"]?.arrayValue?.contains(where: { $0 == "mcp__swarm" || $0 == "mcp__swarm__*" })
        == true
      {
        findings.append(
          .bad(title, "the swarm's tools are denied", "remove mcp__swarm from permissions.deny in \(name)"))
      }
    }
    // A later file overrides an earlier one.
    if let last = sources.last(where: { $0.json?["disableAllHooks"] != nil }), last.json?["disableAllHooks"] == true {
      findings.append(
        .bad(title, "all hooks are turned off, so edits are not guarded", "remove disableAllHooks from \(last.name)"))
    }
    let folders = PathName.ancestry(of: root) + [Project.identity(of: root)]
    if !isForUser, !folders.contains(where: { projects?[$0]?["hasTrustDialogAccepted"] == true }) {
      findings.append(
        .note(
          title, "this folder is not trusted yet, so 'claude -p' cannot call the swarm's tools",
          "start 'claude' here once and trust the folder"))
    }
    return findings
  }
}
