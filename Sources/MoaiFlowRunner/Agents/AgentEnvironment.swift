/// Chooses the variables that a coding-agent client inherits.
///
/// A model can print its environment, so unrelated secrets and the user's SSH agent stay out of it.
enum AgentEnvironment {
  private static let names: Set = [
    "HOME", "USER", "LOGNAME", "SHELL", "TERM", "LANG", "LANGUAGE", "TZ", "TMPDIR", "HTTP_PROXY", "HTTPS_PROXY",
    "ALL_PROXY", "NO_PROXY", "SSL_CERT_FILE", "SSL_CERT_DIR", "NODE_EXTRA_CA_CERTS", "VIRTUAL_ENV", "CONDA_PREFIX",
    "GOROOT", "CC", "CXX", "DISABLE_TELEMETRY", "DISABLE_AUTOUPDATER", "DISABLE_ERROR_REPORTING", "DO_NOT_TRACK", "CI",
    "NO_COLOR", "FORCE_COLOR", "CFLAGS", "CXXFLAGS", "LDFLAGS", "RUSTFLAGS", "RUSTUP_TOOLCHAIN", "GOFLAGS",
    "GOTOOLCHAIN", "CGO_ENABLED", "PYENV_VERSION", "PYTHONDONTWRITEBYTECODE", "PIP_CERT", "GIT_SSL_CAINFO",
    "DEVELOPER_DIR", "SDKROOT", "TOOLCHAINS", "MACOSX_DEPLOYMENT_TARGET", "GOPRIVATE", "GONOPROXY", "GONOSUMDB",
    "GOSUMDB", "GOINSECURE", "PIP_NO_INDEX", "PIP_TRUSTED_HOST",
  ]
  /// These name package registries. They pass without their credentials, because a tool that lacks the variable would
  /// look for private packages in its public registry.
  static let registries = [
    "PIP_INDEX_URL", "PIP_EXTRA_INDEX_URL", "UV_INDEX", "UV_INDEX_URL", "UV_EXTRA_INDEX_URL", "UV_DEFAULT_INDEX",
    "GOPROXY", "npm_config_registry", "NPM_CONFIG_REGISTRY", "YARN_REGISTRY", "YARN_NPM_REGISTRY_SERVER",
  ]
  private static let prefixes = ["LC_", "XDG_", "MOAI_FLOW_", "GIT_AUTHOR_", "GIT_COMMITTER_"]
  /// These locate toolchains and certificates, as in `JAVA_HOME` and `GOPATH`.
  private static let suffixes = ["PATH", "_HOME", "_ROOT", "_CA_BUNDLE"]
  /// A client sets these for its own child processes. They would make the agent a part of the user's session.
  private static let sessionNames: Set = [
    "CLAUDE_CODE_SESSION_ID", "CLAUDE_CODE_ENTRYPOINT", "CLAUDE_CODE_SSE_PORT", "CODEX_THREAD_ID", "CODEX_SESSION_ID",
    "CODEX_SANDBOX", "CODEX_SANDBOX_NETWORK_DISABLED",
  ]

  /// - Parameter passed: the names from `--env`. A name that ends in `*` is a prefix.
  static func filter(_ environment: [String: String], for kind: AgentChoice.Kind, passing passed: [String])
    -> [String: String]
  {
    let cloud = ClientLogin(kind, environment: environment)?.cloud?.prefixes ?? []
    let allowedPrefixes = prefixes + prefixes(of: kind) + cloud
    var kept = environment.filter { name, _ in
      guard !sessionNames.contains(name) else { return false }
      return names.contains(name.uppercased()) || isNamed(name, by: passed) || suffixes.contains(where: name.hasSuffix)
        || allowedPrefixes.contains(where: name.hasPrefix)
    }
    for name in registries where kept[name] == nil { kept[name] = environment[name].map(removingCredentials) }
    return kept
  }

  /// The prefixes of a client's own variables.
  static func prefixes(of kind: AgentChoice.Kind) -> [String] {
    kind == .claude ? ["ANTHROPIC_", "CLAUDE_", "OTEL_"] : kind == .codex ? ["OPENAI_", "CODEX_"] : []
  }

  /// The registries that lose their credentials in the filter.
  static func registriesWithCredentials(in environment: [String: String], passing passed: [String]) -> [String] {
    registries.filter { environment[$0].map(removingCredentials) != environment[$0] && !isNamed($0, by: passed) }
  }

  private static func isNamed(_ name: String, by passed: [String]) -> Bool {
    passed.contains { $0 == name || $0.hasSuffix("*") && name.hasPrefix($0.dropLast()) }
  }

  /// A password can contain `@` or `/`, a path can have a scope such as `/@shop`, and the value can be a list of URLs.
  private static func removingCredentials(_ urls: String) -> String {
    urls.replacing(/(^|:\/\/)(?:(?!:\/\/)\S)*[^\/\s]@/) { String($0.1) }
  }
}
