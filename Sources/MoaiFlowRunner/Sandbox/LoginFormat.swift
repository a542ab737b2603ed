/// How a client stores and refreshes its login. The locks are those of Claude Code 2.1.358 and Codex 0.173.0.
struct LoginFormat: Sendable {
  static let claude = LoginFormat(
    file: ".credentials.json", tokens: "claudeAiOauth", accessToken: "accessToken", refreshToken: "refreshToken",
    hasOtherSecrets: true, tokenHost: "platform.claude.com",
    refreshLocks: [.folder("/.oauth_refresh.lock"), .folder(".lock")],
    writeLock: .folder("/.storage-write.lock"))
  /// Codex locks only while it saves. The lock on its folder is the runner's own, and keeps the agents apart.
  static let codex = LoginFormat(
    file: "auth.json", tokens: "tokens", accessToken: "access_token", refreshToken: "refresh_token",
    hasOtherSecrets: false, tokenHost: "auth.openai.com", refreshLocks: [.flock("")], writeLock: .flock("/auth.lock"))

  let file: String
  let tokens: String
  let accessToken: String
  let refreshToken: String
  /// Whether the file also holds the keys of MCP servers and plugins.
  let hasOtherSecrets: Bool
  /// The server that exchanges a refresh token for new tokens.
  let tokenHost: String
  /// Taken in this order, and held from before the request until the new tokens are saved.
  let refreshLocks: [LoginLock.Kind]
  let writeLock: LoginLock.Kind
}
