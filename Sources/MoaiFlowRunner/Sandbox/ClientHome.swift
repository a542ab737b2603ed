import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSetup
import MoaiFlowWorkspace

/// The private folder that replaces `~/.claude` or `~/.codex` in a sandbox.
///
/// It gets copies of the login, and of the settings that choose the provider and the model or that restrict the client.
/// The user's folder is never mounted, so nothing that a client adds to it later can appear inside.
struct ClientHome {
  private static let claudeHelpers = ["apiKeyHelper", "awsAuthRefresh", "awsCredentialExport", "gcpAuthRefresh"]
  private static let claudeSettings =
    claudeHelpers + [
      "forceLoginMethod", "forceLoginOrgUUID", "model", "modelOverrides", "effortLevel", "alwaysThinkingEnabled",
    ]
  private static let claudeAccount = ["oauthAccount", "primaryApiKey", "userID", "hasCompletedOnboarding"]
  private static let codexSettings: Set = [
    "model", "model_provider", "model_reasoning_effort", "model_reasoning_summary", "model_verbosity",
    "model_context_window", "model_auto_compact_token_limit", "service_tier", "oss_provider", "openai_base_url",
    "chatgpt_base_url", "forced_login_method", "forced_chatgpt_workspace_id", "analytics", "feedback", "web_search",
  ]

  private let login: ClientLogin
  private let sandbox: Sandbox
  private let checkout: String
  private let folder: String

  init(for login: ClientLogin, in sandbox: Sandbox, checkout: String) {
    self.login = login
    self.sandbox = sandbox
    self.checkout = checkout
    folder = "\(checkout).client/\(login.kind.rawValue)"
  }

  /// The folder is a mount point, so a command cannot redirect the runner's writes by replacing it with a link.
  func makeSharedLogin() -> SharedLogin {
    SharedLogin(LoginCopy(login.format, userFolder: login.folder, privateFolder: folder))
  }

  /// Writes the settings, and allows the files and servers that they name.
  ///
  /// - Parameter arguments: the client's extra arguments, which can name a provider or an MCP server.
  func prepare(_ grants: inout Sandbox.Grants, arguments: String, allowedServers: [String]) throws(WorkspaceError) {
    try PrivateFiles.makeFolder(folder)
    chmod(folder, 0o700)
    grants.mounts.append(.writable(folder, at: "\(sandbox.home)/.\(login.kind.rawValue)"))
    if login.kind == .claude {
      try prepareClaude(&grants)
    } else {
      try prepareCodex(&grants, arguments: arguments, allowedServers: allowedServers)
    }
    let prefixes = AgentEnvironment.prefixes(of: login.kind) + (login.cloud?.prefixes ?? [])
    for (name, value) in login.environment {
      let isOwn = prefixes.contains(where: name.hasPrefix)
      if isOwn, name.hasSuffix("BASE_URL") { grants.endpoints.formUnion(Endpoint.all(in: value)) }
      if isOwn && FileKind(at: value) == .file || Toolchains.namesCertificates(name) { grants.paths.append(value) }
    }
    if let cloud = login.cloud { grants.paths.append("\(sandbox.home)/\(cloud.folder)") }
  }

  private func prepareClaude(_ grants: inout Sandbox.Grants) throws(WorkspaceError) {
    let all = login.claudeSettings.objectValue ?? .empty
    let variables = all["env"]?.objectValue ?? .empty
    let passed = sandbox.variables(from: login.environment, for: .claude)
    let kept = variables.fields.reduce(StateObject.empty) { kept, field in
      passed[field.name.string].map { kept.setting(field.name, to: StateValue($0)) } ?? kept
    }
    let restrictions = (all["permissions"]?.objectValue ?? .empty).keeping(["deny", "ask"])
    let settings = all.keeping(ClientHome.claudeSettings).setting("env", to: .object(kept))
      .setting("permissions", to: .object(restrictions))
    try replace("\(folder)/settings.json", with: JSONWriter.text(.object(settings)))
    let account = (SmallFile.json(login.claudeStateFile)?.objectValue ?? .empty).keeping(ClientHome.claudeAccount)
    try replace("\(Sandbox.privateHome(of: checkout))/.claude.json", with: JSONWriter.text(.object(account)))
    grants.proxyVariables = login.environment.filter { variables[$0.key] != nil }
    grants.paths += ClientHome.claudeHelpers.compactMap { all[$0]?.stringValue }.flatMap(files(namedIn:))
  }

  private func prepareCodex(_ grants: inout Sandbox.Grants, arguments: String, allowedServers: [String])
    throws(WorkspaceError)
  {
    let all = try login.codexSettings()
    let words = arguments.split { !$0.isLetter && !$0.isNumber && !"_-".contains($0) }.map(String.init)
    let providers = words + [all["model_provider"] ?? "openai"]
    let settings = all.keeping { path in
      switch path[0] {
      case "model_providers": path.count == 1 || providers.contains(path[1])
      case "mcp_servers": path.count > 1 && (allowedServers.contains(path[1]) || arguments.contains(".\(path[1])."))
      default: ClientHome.codexSettings.contains(path[0])
      }
    }
    try replace("\(folder)/config.toml", with: settings.text)
    let keyNames = settings.entries.flatMap { $0.literal.matches(of: /\w+/).map { String($0.0) } }
    let keys = (SmallFile.text("\(login.folder)/.env") ?? "").split(whereSeparator: \.isNewline).filter { line in
      guard let name = line.prefixMatch(of: /\s*(?:export\s+)?(\w+)\s*=/)?.1 else { return false }
      return name.hasPrefix("OPENAI_") || keyNames.contains(String(name))
    }
    try replace("\(folder)/.env", with: keys.map { "\($0)\n" }.joined())
    let provider = settings.keeping { $0[0] != "mcp_servers" }.text
    for match in (provider + arguments).matches(of: /base_url *= *["']?([^"'\s]+)/) {
      grants.endpoints.formUnion(Endpoint.all(in: String(match.1)))
    }
    // A provider can get its key from a command.
    grants.paths += settings.entries.filter { $0.path[0] == "model_providers" }.flatMap { files(namedIn: $0.literal) }
  }

  /// The files that a command names by their full paths, such as a script that prints a key.
  private func files(namedIn command: String) -> [String] {
    let expanded = command.replacing(/\$HOME\b|\$\{HOME\}|~(?=\/)/) { _ in sandbox.home }
    let words =
      ShellWord.words(of: expanded) + expanded.split(whereSeparator: " \t\n\"',;|&<>()[]".contains).map(String.init)
    return words.filter { $0.first == "/" && FileKind(at: $0) == .file }
  }

  /// An earlier command may have left a folder or a link in the file's place.
  private func replace(_ path: String, with text: String) throws(WorkspaceError) {
    try PrivateFiles.remove(path)
    try PrivateFiles.write(text.utf8, to: path)
  }
}

extension StateObject {
  /// The object with only these fields.
  func keeping(_ names: [String]) -> StateObject {
    fields.filter { names.contains($0.name.string) }.reduce(.empty) { $0.setting($1.name, to: $1.value) }
  }
}
