import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// The account that Claude Code or Codex uses, and the files that a sandbox needs for it.
struct ClientLogin {
  struct Cloud {
    let name: String
    let variable: String
    let prefixes: [String]
    let folder: String
  }

  private static let clouds = [
    Cloud(name: "Amazon Bedrock", variable: "CLAUDE_CODE_USE_BEDROCK", prefixes: ["AWS_"], folder: ".aws"),
    Cloud(
      name: "Google Vertex AI", variable: "CLAUDE_CODE_USE_VERTEX",
      prefixes: ["CLOUD_ML_", "CLOUDSDK_", "GCLOUD_", "GOOGLE_", "VERTEX_"], folder: ".config/gcloud"),
    Cloud(name: "Microsoft Foundry", variable: "CLAUDE_CODE_USE_FOUNDRY", prefixes: ["AZURE_"], folder: ".azure"),
  ]

  private let isClaude: Bool
  /// Includes the variables that Claude Code's settings define.
  private var environment: [String: String]
  private let folder: String
  private var home: String { environment["HOME"] ?? "" }
  private var credentials: String { isClaude ? ".credentials.json" : "auth.json" }
  private var hasCredentials: Bool { FileKind(at: "\(folder)/\(credentials)") != .none }
  private var codexSettings: String { isClaude ? "" : SmallFile.text("\(folder)/config.toml") ?? "" }

  init?(_ kind: AgentChoice.Kind, environment: [String: String]) {
    guard kind == .claude || kind == .codex else { return nil }
    isClaude = kind == .claude
    self.environment = environment
    folder =
      environment[isClaude ? "CLAUDE_CONFIG_DIR" : "CODEX_HOME"] ?? "\(environment["HOME"] ?? "")/.\(kind.rawValue)"
    for field in SmallFile.json("\(folder)/settings.json")?["env"]?.objectValue?.fields ?? [] {
      self.environment[field.name.string] = field.value.string
    }
  }

  var cloud: Cloud? {
    ClientLogin.clouds.first { isClaude && !["", "0", "false"].contains(environment[$0.variable] ?? "") }
  }

  /// The MCP servers that Codex would start in a folder.
  func toolServers(in clone: String) -> [String] {
    let text = codexSettings + "\n" + (SmallFile.text("\(clone)/.codex/config.toml") ?? "")
    return Set(text.matches(of: /(?m)^\[mcp_servers\.([\w-]+)\]/).map { String($0.1) }).sorted()
  }

  var billingText: String {
    guard isClaude else {
      if let provider = codexSettings.firstMatch(of: /(?m)^model_provider *= *"(.+)"/)?.1, provider != "openai" {
        return "Codex bills the provider \(provider) from its settings."
      }
      let hasKey = SmallFile.json("\(folder)/auth.json")?["OPENAI_API_KEY"]?.stringValue != nil
      return "Codex bills the \(hasKey ? "API key" : "account") from 'codex login'."
    }
    if let cloud { return "Claude Code bills your \(cloud.name) account." }
    if let name = ["ANTHROPIC_AUTH_TOKEN", "ANTHROPIC_API_KEY"].first(where: { environment[$0]?.isEmpty == false }) {
      return "Claude Code bills the key in \(name) per token. To use a subscription instead, unset it."
    }
    if SmallFile.json("\(folder)/settings.json")?["apiKeyHelper"] != nil {
      return "Claude Code bills the key from its apiKeyHelper setting."
    }
    return environment["CLAUDE_CODE_OAUTH_TOKEN"] == nil
      ? "Claude Code bills the account that it is logged in to."
      : "Claude Code bills the subscription in CLAUDE_CODE_OAUTH_TOKEN."
  }

  /// Gives the client its settings to read, its login to refresh, and private folders for its sessions.
  func grant(_ grants: inout Sandbox.Grants, in sandbox: Sandbox, checkout: String) throws {
    let target = "\(sandbox.home)/.\(isClaude ? "claude" : "codex")"
    // These can run commands in the user's own sessions.
    let settings =
      isClaude
      ? ["settings.json", "settings.local.json", "CLAUDE.md", "agents", "commands", "skills", "rules", "plugins"]
      : ["config.toml", "hooks.json", "AGENTS.md", "rules", "prompts"]
    if hasCredentials {
      // A refresh token works once, and clients replace the file. The folder itself must therefore be shared.
      grants.mounts.append(.writable(folder, at: target))
      for path in (settings + (isClaude ? ["projects", "shell-snapshots"] : ["sessions", "skills"])).map({
        "\(folder)/\($0)"
      }) where PrivateFiles.status(of: path) == nil {
        let isFile = [".json", ".md", ".toml"].contains(where: path.hasSuffix)
        if isFile {
          try PrivateFiles.write((path.hasSuffix(".json") ? "{}\n" : "").utf8, to: path)
        } else {
          try PrivateFiles.makeFolder(path)
        }
      }
      for name in PrivateFiles.names(in: folder)
      where name != credentials && !settings.contains(name) && !name.hasSuffix(".lock") && !name.contains(".sqlite") {
        guard let status = PrivateFiles.status(of: "\(folder)/\(name)"), !FileKind.isLink("\(folder)/\(name)") else {
          continue
        }
        let own = "\(checkout).client/\(isClaude ? "claude" : "codex")/\(name)"
        if status.isFolder {
          try PrivateFiles.makeFolder(own)
        } else {
          try PrivateFiles.write(
            name.hasSuffix(".jsonl") ? [] : SmallFile.read("\(folder)/\(name)") ?? [], to: own, mode: 0o700)
        }
        grants.mounts.append(.writable(own, at: "\(target)/\(name)"))
      }
    }
    for name in settings {
      // Bubblewrap cannot mount over a link, such as one into a dotfiles repository.
      let real = hasCredentials && FileKind.isLink("\(folder)/\(name)") ? FileKind.real("\(folder)/\(name)") : nil
      if real?.hasSuffix("/\(name)") != false {
        grants.mounts.append(.readable("\(folder)/\(name)", at: real ?? "\(target)/\(name)"))
      }
    }
    if let cloud {
      grants.mounts += ["\(home)/\(cloud.folder)", environment["GOOGLE_APPLICATION_CREDENTIALS"]].compactMap {
        $0.map { .readable($0) }
      }
    }
    let urls =
      environment.filter { $0.key.hasPrefix(isClaude ? "ANTHROPIC_" : "OPENAI_") && $0.key.hasSuffix("BASE_URL") }.map(
        \.value) + codexSettings.matches(of: /base_url *= *"(.+?)"/).map { String($0.1) }
    grants.endpoints.formUnion(urls.compactMap(Endpoint.init(url:)))
    // The user's own file also has the keys of MCP servers.
    let state = "\(Sandbox.privateHome(of: checkout))/.claude.json"
    guard isClaude, PrivateFiles.status(of: state) == nil,
      let json = SmallFile.json("\(environment["CLAUDE_CONFIG_DIR"] ?? home)/.claude.json")
    else { return }
    let kept = ["oauthAccount", "primaryApiKey", "userID", "hasCompletedOnboarding"].reduce(StateObject.empty) {
      kept, name in
      json[name].map { kept.setting(UTF8String(name), to: $0) } ?? kept
    }
    try PrivateFiles.write(JSONWriter.bytes(.object(kept)), to: state)
  }
}
