import Crypto
import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSetup

extension CodingAgent {
  /// Tested with Codex 0.169.0 and 0.173.0.
  ///
  /// Source: learn.chatgpt.com/docs, pages on MCP and hooks; developers.openai.com/codex.
  static let codex = CodingAgent(
    name: "codex", title: "Codex", kind: .codex, programs: ["codex"], traces: [".codex"],
    userInstructions: { $0.codexInstructions(in: $0.codexHome + "/") },
    files: { scope in
      let folder = scope.file(".codex", user: scope.codexHome)
      // Codex passes a variable to a server only if it is listed.
      var fields: [(name: String, value: SetupValue)] = [("env_vars", .list(SetupScope.variables.map { .text($0) }))]
      if scope.allowsTools { fields.append(("default_tools_approval_mode", "approve")) }
      return [
        SetupWish(
          name: folder + "/config.toml",
          parts: [SetupPart(place: .table(["mcp_servers", "swarm"]), value: .fields(scope.server([], fields)))]),
        SetupWish(
          name: folder + "/hooks.json",
          parts: [
            scope.hook("SessionStart", .hook(.sessionStart, "codex"), timeout: 10),
            // Codex allows at most three seconds here.
            scope.hook("SessionEnd", .hook(.sessionEnd, "codex"), timeout: 3),
            scope.hook("PreToolUse", .editGuard("codex"), matcher: "apply_patch|Edit|Write|Bash", timeout: 10),
            scope.hook("PostToolUse", .hook(.afterTool, "codex"), timeout: 10),
          ] + (scope.wakes ? [scope.hook("Stop", .hook(.idle, "codex"), timeout: 10)] : [])),
      ]
    },
    nextStep: "asks once whether you trust the folder and its hooks; answer yes to both",
    obstacles: { $0.codexObstacles },
    wake: { session, text in ["codex", "queue", "--thread", session, "--message=\(text)"] })
}

extension SetupScope {
  var codexHome: String { folder("CODEX_HOME", or: ".codex") }

  /// Codex reads `AGENTS.override.md` in place of `AGENTS.md`.
  func codexInstructions(in folder: String) -> String {
    folder + (exists(folder + "AGENTS.override.md") ? "AGENTS.override.md" : "AGENTS.md")
  }

  fileprivate var codexObstacles: [Finding] {
    let file = inHome(codexHome + "/config.toml")
    let statements = SmallFile.read(file).flatMap { try? TOMLText($0) }?.statements ?? []
    func setting(_ path: String...) -> StateValue? {
      // The value may be inside an inline table.
      statements.lazy.filter { $0.value != nil && path.starts(with: $0.path) }
        .compactMap { path.dropFirst($0.path.count).reduce($0.value) { $0?[$1] } }.first
    }
    // A linked worktree inherits the trust, and the approved hooks, of the main one.
    let roots = [root, Project.identity(of: root)]
    let trustedFolders = roots + [GitCheckout(containing: root)?.mainRoot].compactMap(\.self)
    guard isForUser || trustedFolders.lazy.compactMap({ setting("projects", $0, "trust_level") }).first == "trusted"
    else {
      return [
        .bad(
          "Codex", "this folder is not trusted, so Codex loads neither the tools nor the hooks",
          "start 'codex' here and trust the folder")
      ]
    }
    var findings: [Finding] = []
    if setting("mcp_servers", "swarm", "enabled") == false {
      findings.append(.bad("Codex", "the server \"swarm\" is turned off", "remove 'enabled = false' from \(file)"))
    }
    if setting("features", "hooks") == false || setting("features", "codex_hooks") == false {
      findings.append(
        .bad("Codex", "hooks are turned off, so edits are not guarded", "remove the setting from [features] in \(file)")
      )
    }
    let hookFiles =
      isForUser ? [inHome(codexHome + "/hooks.json")] : roots.map { PathName.of(".codex/hooks.json", in: $0) }
    let unapproved = CodexHook.all(in: hookFiles[0]).filter { hook in
      !hookFiles.contains { file in
        let key = "\(file):\(hook.key)"
        return setting("hooks", "state", key, "trusted_hash") == StateValue(hook.hash)
          && setting("hooks", "state", key, "enabled") != false
      }
    }
    if !unapproved.isEmpty {
      let events = unapproved.map(\.event).joined(separator: ", ")
      findings.append(
        .bad(
          "Codex", "these hooks are not approved and do not run: \(events)",
          "start 'codex' here and approve them with /hooks"))
    }
    return findings
  }
}

/// One of MoaiFlow's hooks, as Codex identifies it when the user approves it.
struct CodexHook {
  let event: String
  /// The hook's position, such as `pre_tool_use:0:0`.
  let key: String
  /// The SHA-256 of its definition with defaults filled in, so that any change needs a new approval.
  let hash: String

  static func all(in file: String) -> [CodexHook] {
    var hooks: [CodexHook] = []
    for event in SmallFile.json(file)?["hooks"]?.objectValue?.fields ?? [] {
      let name = String(
        event.name.string.map { $0.isUppercase ? "_" + $0.lowercased() : String($0) }.joined().dropFirst())
      for (groupIndex, group) in (event.value.arrayValue ?? []).enumerated() {
        for (index, handler) in (group["hooks"]?.arrayValue ?? []).enumerated() {
          guard let command = handler["command"], command.stringValue?.contains(" --client codex") == true else {
            continue
          }
          let normalized: StateValue = [
            "type": "command", "command": command, "timeout": handler["timeout"] ?? 600,
            "async": handler["async"] ?? false,
          ]
          var identity = StateObject.empty.setting("event_name", to: StateValue(name)).setting(
            "hooks", to: [normalized])
          if let matcher = group["matcher"] { identity = identity.setting("matcher", to: matcher) }
          let digits = SHA256.hash(data: JSONWriter.bytes(.object(identity))).map {
            ($0 < 16 ? "0" : "") + String($0, radix: 16)
          }
          hooks.append(
            CodexHook(
              event: event.name.string, key: "\(name):\(groupIndex):\(index)", hash: "sha256:" + digits.joined()))
        }
      }
    }
    return hooks
  }
}
