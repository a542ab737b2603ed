import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The bubblewrap profile for every command that can run an agent's code (decision 0042).
///
/// A checkout appears at the project's own path, so that editable installs and virtual environments use its code.
struct Sandbox: Sendable {
  /// The access that one command has beyond the profile.
  struct Grants: Sendable {
    /// The paths that a command can change besides its scratch folders.
    enum Writing { case checkoutAndAllowedPaths, allowedPaths, scratchOnly }

    var mounts: [Mount] = []
    /// Files and folders that the command can read at their own paths.
    var paths: [String] = []
    var endpoints: Set<Endpoint> = []
    /// Variables that can name another proxy than the user's.
    var proxyVariables: [String: String] = [:]
    var writing = Writing.checkoutAndAllowedPaths
    /// Variables that pass the filter.
    var variables: Set<String> = []
    var hub: HubGateway?
    /// The login whose refreshes the proxy coordinates.
    var login: SharedLogin?
  }

  /// The paths of `moai-flow`, the sockets and the project's git objects inside the sandbox.
  static let program = "/run/moai/bin/moai-flow"
  static let socketFolder = "/run/moai/net"
  static let gitFolder = "/run/moai/git"
  /// The entries of a private home folder that survive a reset.
  private static let caches: Set = [".cache", ".cargo", ".gradle", ".local", ".m2", ".npm", ".nuget", ".swiftpm", "go"]

  let root: String
  let home: String
  private let bubblewrap: String
  private let userEnvironment: [String: String]
  private let passed: [String]
  private let endpoints: Set<Endpoint>
  private let mounts: [Mount]
  private let toolchains: Toolchains

  init(_ repository: ProjectRepository, settings: RunnerSettings, slots: SlotFolder, submodules: Submodules)
    throws(WorkspaceError)
  {
    let environment = repository.environment
    bubblewrap = try Bubblewrap.find(in: environment)
    root = repository.checkout.root
    home =
      environment["HOME"].flatMap {
        $0.hasPrefix("/") && $0 != "/" ? "/" + PathName.components(of: $0).joined(separator: "/") : nil
      } ?? "/home/agent"
    userEnvironment = environment
    passed = settings.agents.passed
    endpoints = Set(
      settings.allowedEndpoints
        + AgentEnvironment.registries.flatMap { Endpoint.all(in: environment[$0] ?? "") })
    let common = repository.checkout.commonFolder
    toolchains = Toolchains(for: settings, environment: environment, home: home, project: root)
    let visible = toolchains.paths
    var mounts = visible.map { Mount.readable($0) }
    // A system folder can contain the data of the runner or of a client, and root can read the system's keys.
    let data = ["XDG_DATA_HOME", "CLAUDE_CONFIG_DIR", "CODEX_HOME", "CODEX_SQLITE_HOME"].compactMap { environment[$0] }
    for path in data + [slots.path, common, "/etc/ssh", "/etc/ssl/private", "/etc/shadow"]
    where PathName.relative(path, to: root) == nil
      && visible.contains(where: { PathName.relative(path, to: $0) != nil }) && FileKind(at: path) != .none
    {
      mounts.append(FileKind(at: path) == .folder ? .empty(path) : .readable("/dev/null", at: path))
    }
    if let text = toolchains.miseSettings {
      let copy = PathName.of("mise.toml", in: slots.path)
      try PrivateFiles.write(text.utf8, to: copy)
      mounts.append(.readable(copy, at: "\(home)/.config/mise/config.toml"))
    }
    mounts.append(.readable(CurrentProgram.path, at: Sandbox.program))
    mounts += ["objects", "lfs/objects"].map { .readable("\(common)/\($0)", at: "\(Sandbox.gitFolder)/\($0)") }
    mounts += (SmallFile.text("\(common)/objects/info/alternates") ?? "").split(separator: "\n").filter {
      $0.first == "/"
    }.map { .readable(String($0)) }
    mounts += submodules.all.map { .readable($0.objects, at: $0.objectsInSandbox) }
    for folder in Set(["", repository.subfolder]) where settings.setup == nil {
      for name in [".venv", "venv", "env", "node_modules"].map({
        PathName.of($0, in: PathName.joining(repository.checkout.root, folder))
      })
      where (name.hasSuffix("/node_modules") ? FileKind(at: name) : FileKind(at: name + "/pyvenv.cfg")) != .none {
        if try repository.git.run(["ls-files", "--", name]).isEmpty { mounts.append(.readable(name)) }
      }
    }
    for text in settings.allowedPaths {
      let path = PathName.absolute(
        HomeFolder.expanding(text.hasSuffix(":rw") ? String(text.dropLast(3)) : text), from: root)
      guard let real = FileKind.real(path), real != root, real != "/" else {
        throw WorkspaceError(
          .usage, "--allow-path must name an existing file or folder, other than / and the project, not \(path)")
      }
      mounts.append(
        Mount(
          kind: text.hasSuffix(":rw") ? .writable : .readable, source: real, target: path.contains("./") ? real : path))
    }
    self.mounts = mounts
  }

  static func privateHome(of checkout: String) -> String { checkout + ".home" }

  /// Deletes everything but caches from a checkout's private folders.
  func reset(_ checkout: String) throws(WorkspaceError) {
    let home = Sandbox.privateHome(of: checkout)
    chmod(home, 0o700)
    for name in PrivateFiles.names(in: home) where !Sandbox.caches.contains(name) {
      try PrivateFiles.remove(PathName.of(name, in: home))
    }
    for suffix in [".tmp", ".client"] { try PrivateFiles.remove(checkout + suffix) }
  }

  /// Prepares a command. Keep the network until the command has ended.
  func launch(
    _ command: [String], in checkout: String, environment: [String: String], grants: Grants,
    onRefusal: @escaping @Sendable (String) -> Void
  ) throws
    -> (command: [String], environment: [String: String], network: SandboxNetwork)
  {
    let replaced = Set(grants.proxyVariables.keys.map { $0.lowercased() })
    let proxyVariables = userEnvironment.filter { !replaced.contains($0.key.lowercased()) }
      .merging(grants.proxyVariables) { $1 }
    let proxy = WebProxy(
      allowed: endpoints.union(grants.endpoints), environment: proxyVariables, login: grants.login, onRefusal: onRefusal
    )
    let network = try SandboxNetwork(in: checkout + ".net", proxy: proxy, hub: grants.hub)
    var variables = AgentEnvironment.filter(environment, for: .command, passing: passed + grants.variables)
      .filter { passed.contains($0.key) || !Sandbox.namesHiddenPlace($0.key) }
    variables.merge(network.environment) { $1 }
    for name in ["MAVEN_OPTS", "GRADLE_OPTS"] {
      variables[name] = [variables[name], SandboxNetwork.javaOptions].compactMap(\.self).joined(separator: " ")
    }
    variables.merge(toolchains.storeVariables) { passed, _ in passed }
    variables["HOME"] = home
    variables["PATH"] = searchPath
    // Caches and checkouts are on different mounts.
    variables["UV_LINK_MODE"] = "copy"
    let own = Sandbox.privateHome(of: checkout)
    // A login shell would otherwise lose the PATH.
    try PrivateFiles.remove("\(own)/.profile")
    try PrivateFiles.write("export PATH=\(ShellWord.quoted(searchPath))\n".utf8, to: "\(own)/.profile")
    try PrivateFiles.makeFolder(checkout + ".tmp")
    let scratch: [Mount] = [
      .writable(checkout + ".tmp", at: "/tmp"), .writable(checkout + ".tmp", at: "/var/tmp"), .writable(own, at: home),
      .writable(checkout, at: root),
    ]
    var all = scratch
    all += mounts.map {
      grants.writing == .scratchOnly && $0.kind == .writable ? .readable($0.source, at: $0.target) : $0
    }
    all += grants.mounts + [.readable(checkout + ".net", at: Sandbox.socketFolder)]
    for path in Set(toolchains.programPaths + grants.paths + grants.paths.compactMap(FileKind.real)).sorted()
    where path.first == "/" && !path.contains("/..") && isHidden(path, among: all) {
      all.append(.readable(path))
    }
    Mount.removeLinks(toward: all, in: scratch + grants.mounts.filter { $0.kind == .writable })
    // Bubblewrap would exit on SIGINT before a client has reported its cost. The relay restores the signal.
    let start = ["/bin/sh", "-c", "trap '' INT; exec \"$@\"", "sh"]
    let profile = arguments(mounting: all, readOnly: grants.writing == .checkoutAndAllowedPaths ? [] : [root])
    return (start + profile + [Sandbox.program, SandboxRelay.commandName] + command, variables, network)
  }

  /// The variables that a client may take from its own settings. The runner alone connects it to the swarm.
  func variables(from environment: [String: String], for kind: AgentChoice.Kind) -> [String: String] {
    AgentEnvironment.filter(environment, for: kind, passing: passed).filter {
      !Sandbox.namesHiddenPlace($0.key) && !$0.key.hasPrefix("MOAI_FLOW_")
    }
  }

  /// Whether a path outside the project needs a mount of its own.
  private func isHidden(_ path: String, among mounts: [Mount]) -> Bool {
    let covering = mounts.filter { PathName.relative(path, to: $0.target) != nil }
    guard let nearest = covering.max(by: { $0.target.utf8.count < $1.target.utf8.count }) else { return true }
    guard nearest.target != path, PathName.relative(path, to: root) == nil else { return false }
    return nearest.kind == .empty || nearest.source != nearest.target && FileKind.real(nearest.target) != nearest.source
  }

  /// The start of a command line for git, a filter or a merge driver. It has no network, home folder or secrets.
  func launcher(for checkout: String) -> [String] {
    let variables = [
      "PATH=\(searchPath)", "HOME=\(home)", "LANG=C.UTF-8", "GIT_PROTOCOL=version=2", "GIT_OPTIONAL_LOCKS=0",
    ]
    // Git changes the checkout between launches, so a deeper mount point could lie behind a new link.
    let safe = mounts.filter { PathName.relative($0.target, to: root)?.contains("/") != true }
    return ["/usr/bin/env", "-i"] + variables
      + arguments(mounting: [.empty("/tmp"), .empty(home), .writable(checkout, at: root)] + safe)
  }

  private var searchPath: String {
    "\(PathName.folder(of: Sandbox.program)):\(userEnvironment["PATH"] ?? "/usr/bin:/bin")"
  }

  /// - Parameter readOnly: mounts that become read-only after the mount points in them have been created.
  private func arguments(mounting mounts: [Mount], readOnly: [String] = []) -> [String] {
    let byDepth = mounts.map { (depth: $0.target.utf8.count, mount: $0) }.sorted { $0.depth < $1.depth }
    let remounts = (readOnly + ["/"]).flatMap { ["--remount-ro", $0] }
    return [bubblewrap] + Bubblewrap.isolation + byDepth.flatMap(\.mount.arguments) + remounts + [
      "--chdir", root, "--",
    ]
  }

  /// Without these variables, tools use the private home folder.
  private static func namesHiddenPlace(_ name: String) -> Bool {
    name.hasPrefix("XDG_") || name.hasSuffix("TMPDIR") || name.uppercased().hasSuffix("_PROXY")
      || [
        "CARGO_HOME", "GOPATH", "GRADLE_USER_HOME", "PNPM_HOME", "CODEX_HOME", "CODEX_SQLITE_HOME", "CLAUDE_CONFIG_DIR",
        "MOAI_FLOW_DATA", "MOAI_FLOW_HUB",
      ].contains(name)
  }
}
