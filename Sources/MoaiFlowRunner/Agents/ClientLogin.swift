import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSetup
import MoaiFlowWorkspace

/// The account that Claude Code or Codex uses, according to the user's variables and settings.
struct ClientLogin {
  struct Cloud {
    let name: String
    let variable: String
    let prefixes: [String]
    let folder: String
  }

  private static let googlePrefixes = ["CLOUD_ML_", "CLOUDSDK_", "GCLOUD_", "GOOGLE_", "VERTEX_"]
  private static let clouds = [
    Cloud(name: "Amazon Bedrock", variable: "CLAUDE_CODE_USE_BEDROCK", prefixes: ["AWS_"], folder: ".aws"),
    Cloud(name: "Amazon Bedrock", variable: "CLAUDE_CODE_USE_MANTLE", prefixes: ["AWS_"], folder: ".aws"),
    Cloud(name: "AWS", variable: "CLAUDE_CODE_USE_ANTHROPIC_AWS", prefixes: ["AWS_"], folder: ".aws"),
    Cloud(
      name: "Google Vertex AI", variable: "CLAUDE_CODE_USE_VERTEX", prefixes: googlePrefixes, folder: ".config/gcloud"),
    Cloud(
      name: "Google Cloud", variable: "CLAUDE_CODE_USE_ANTHROPIC_GOOGLE_CLOUD", prefixes: googlePrefixes,
      folder: ".config/gcloud"),
    Cloud(name: "Microsoft Foundry", variable: "CLAUDE_CODE_USE_FOUNDRY", prefixes: ["AZURE_"], folder: ".azure"),
  ]

  let kind: AgentChoice.Kind
  /// The client's folder, such as `~/.codex`.
  let folder: String
  /// Includes the variables that Claude Code's settings define.
  private(set) var environment: [String: String]
  private var isClaude: Bool { kind == .claude }

  var format: LoginFormat { isClaude ? .claude : .codex }
  var claudeSettings: StateValue { isClaude ? SmallFile.json("\(folder)/settings.json") ?? .null : .null }
  var claudeStateFile: String { "\(environment["CLAUDE_CONFIG_DIR"] ?? environment["HOME"] ?? "")/.claude.json" }

  init?(_ kind: AgentChoice.Kind, environment: [String: String]) {
    guard kind == .claude || kind == .codex else { return nil }
    self.kind = kind
    self.environment = environment
    folder =
      environment[kind == .claude ? "CLAUDE_CONFIG_DIR" : "CODEX_HOME"]
      ?? "\(environment["HOME"] ?? "")/.\(kind.rawValue)"
    for field in claudeSettings.at("env").objectValue?.fields ?? [] {
      self.environment[field.name.string] = field.value.stringValue ?? JSONWriter.text(field.value)
    }
  }

  func codexSettings() throws(WorkspaceError) -> TOMLSettings {
    let file = "\(folder)/config.toml"
    do {
      return try TOMLSettings(SmallFile.text(file) ?? "")
    } catch {
      throw WorkspaceError(.usage, "\(file) \(error)")
    }
  }

  var cloud: Cloud? {
    ClientLogin.clouds.first { isClaude && !["", "0", "false"].contains(environment[$0.variable] ?? "") }
  }

  /// Whether Claude Code uses a stored subscription login that it can refresh.
  var isRefreshable: Bool {
    let keys = ["ANTHROPIC_AUTH_TOKEN", "ANTHROPIC_API_KEY", "CLAUDE_CODE_OAUTH_TOKEN"]
    let stored = SmallFile.json("\(folder)/\(format.file)") ?? .null
    return isClaude && cloud == nil && keys.allSatisfy { environment[$0]?.isEmpty != false }
      && claudeSettings.at("apiKeyHelper").isNull && !stored.at(format.tokens, format.refreshToken).string.isEmpty
  }

  /// Claude Code's definitions of these MCP servers, from the narrowest scope that has each.
  func claudeServers(named names: [String], project: String) -> StateObject {
    let state = SmallFile.json(claudeStateFile) ?? .null
    let scopes = [state, SmallFile.json("\(project)/.mcp.json") ?? .null, state.at("projects", project)]
    return scopes.flatMap { $0.at("mcpServers").objectValue?.keeping(names).fields ?? [] }
      .reduce(.empty) { $0.setting($1.name, to: $1.value) }
  }

  var billingText: String {
    guard isClaude else {
      if let provider = (try? codexSettings())?["model_provider"], provider != "openai" {
        return "Codex bills the provider \(provider) from its settings."
      }
      let hasKey = SmallFile.json("\(folder)/auth.json")?["OPENAI_API_KEY"]?.stringValue != nil
      return "Codex bills the \(hasKey ? "API key" : "account") from 'codex login'."
    }
    if let cloud { return "Claude Code bills your \(cloud.name) account." }
    if let name = ["ANTHROPIC_AUTH_TOKEN", "ANTHROPIC_API_KEY"].first(where: { environment[$0]?.isEmpty == false }) {
      return "Claude Code bills the key in \(name) per token. To use a subscription instead, unset it."
    }
    if !claudeSettings.at("apiKeyHelper").isNull {
      return "Claude Code bills the key from its apiKeyHelper setting."
    }
    return environment["CLAUDE_CODE_OAUTH_TOKEN"] == nil
      ? "Claude Code bills the account that it is logged in to."
      : "Claude Code bills the subscription in CLAUDE_CODE_OAUTH_TOKEN."
  }
}
