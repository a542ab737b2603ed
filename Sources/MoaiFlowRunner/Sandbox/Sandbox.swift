import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The bubblewrap profile for every command that can run an agent's code (decision 0042).
///
/// A checkout appears at the project's own path, so that editable installs and virtual environments use its code.
struct Sandbox: Sendable {
  /// The access that one command has beyond the profile.
  struct Grants: Sendable {
    var mounts: [Mount] = []
    var endpoints: Set<Endpoint> = []
    /// Variables that pass the filter.
    var variables: Set<String> = []
    var hub: HubGateway?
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
        + AgentEnvironment.registries.compactMap { environment[$0].flatMap(Endpoint.init(url:)) })
    let common = repository.checkout.commonFolder
    let visible = Toolchains(environment: environment, home: home, project: root).paths(for: settings)
    var mounts = visible.map { Mount.readable($0) }
    // A system folder can contain the runner's own data, and root can read the system's keys.
    for path in [slots.path, common, environment["XDG_DATA_HOME"] ?? "", "/etc/ssh", "/etc/ssl/private", "/etc/shadow"]
    where PathName.relative(path, to: root) == nil
      && visible.contains(where: { PathName.relative(path, to: $0) != nil }) && FileKind(at: path) != .none
    {
      mounts.append(FileKind(at: path) == .folder ? .empty(path) : .readable("/dev/null", at: path))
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
    let proxy = WebProxy(allowed: endpoints.union(grants.endpoints), environment: userEnvironment, onRefusal: onRefusal)
    let network = try SandboxNetwork(in: checkout + ".net", proxy: proxy, hub: grants.hub)
    var variables = AgentEnvironment.filter(environment, for: .command, passing: passed + grants.variables)
      .filter { passed.contains($0.key) || !Sandbox.namesHiddenPlace($0.key) }
    variables.merge(network.environment) { $1 }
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
    let all = scratch + mounts + grants.mounts + [.readable(checkout + ".net", at: Sandbox.socketFolder)]
    Mount.removeLinks(toward: all, in: scratch)
    // Bubblewrap would exit on SIGINT before a client has reported its cost. The relay restores the signal.
    let start = ["/bin/sh", "-c", "trap '' INT; exec \"$@\"", "sh"]
    return (
      start + arguments(mounting: all) + [Sandbox.program, SandboxRelay.commandName] + command, variables, network
    )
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

  private func arguments(mounting mounts: [Mount]) -> [String] {
    let byDepth = mounts.map { (depth: $0.target.utf8.count, mount: $0) }.sorted { $0.depth < $1.depth }
    return [bubblewrap] + Bubblewrap.isolation + byDepth.flatMap(\.mount.arguments) + [
      "--remount-ro", "/", "--chdir", root, "--",
    ]
  }

  /// Without these variables, tools use the private home folder.
  private static func namesHiddenPlace(_ name: String) -> Bool {
    name.hasPrefix("XDG_") || name.hasSuffix("TMPDIR") || name.uppercased().hasSuffix("_PROXY")
      || [
        "CARGO_HOME", "GOPATH", "GRADLE_USER_HOME", "PNPM_HOME", "CODEX_HOME", "CLAUDE_CONFIG_DIR",
        "MOAI_FLOW_DATA", "MOAI_FLOW_HUB",
      ].contains(name)
  }
}
