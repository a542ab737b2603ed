import Foundation
import MoaiCRDT
package import MoaiFlow

/// The files in which the MCP servers and hooks on this machine record which agent belongs to which session.
///
/// - `AGENT.lock` has a ``ServerRecord`` for each server of the agent. ``AgentNameLock`` locks it.
/// - `bindings/KEY` lists the agents of a session whose names do not follow from its id: a name that the user chose, a
///   numbered name, or the name from before `/clear`.
/// - `activity/` and `commands/` belong to ``ActivityLog`` and ``ShellSnapshot``.
package struct SessionRegistry: Sendable {
  /// An agent that belongs to a session.
  struct Binding: Equatable {
    let agent: AgentID
    /// The server for whose lifetime the binding holds, because other sessions may get the name later. Nil: for good.
    let server: String?
  }

  /// How long a later session can inherit the numbered name of a killed one, with its messages.
  private static let numberedNameLifetime = Duration.seconds(4 * 86_400)
  /// How long a session can be resumed under its earlier name. Claude Code keeps transcripts for as long.
  private static let bindingLifetime = Duration.seconds(30 * 86_400)
  private static let processKeyPrefix = "process-"

  private let swarm: SwarmName
  private let dataFolder: @Sendable () -> String

  package var folder: String { "\(dataFolder())/sessions/\(swarm)" }

  package init(of swarm: SwarmName, in dataFolder: String) { self.init(of: swarm) { dataFolder } }

  /// - Parameter dataFolder: returns the current path of a data folder that may move.
  package init(of swarm: SwarmName, following dataFolder: @escaping @Sendable () -> String) {
    self.swarm = swarm
    self.dataFolder = dataFolder
  }

  // MARK: Servers

  func lockFile(of agent: AgentID) -> String { PathName.of("\(agent).lock", in: folder) }

  /// The servers that have had the agent's name since it was last free, running or not.
  func servers(of agent: AgentID) -> [ServerRecord] {
    SmallFile.jsonLines(lockFile(of: agent)).compactMap(ServerRecord.init)
  }

  package func hasRunningServer(_ agent: AgentID) -> Bool { servers(of: agent).contains(where: \.isRunning) }

  package func hasLockFile(_ agent: AgentID) -> Bool { FileKind(at: lockFile(of: agent)) == .file }

  /// Whether an agent is tied to a session that has ended, and no server is left to unregister it.
  package func isAbandoned(_ agent: AgentID, by session: ClientSession) -> Bool {
    let servers = servers(of: agent)
    return servers.isEmpty ? agent == session.derivedAgent : servers.allSatisfy { !$0.isNamed && !$0.isRunning }
  }

  /// A test for the names under which an agent's own session may have reserved edits before its hooks knew the agent.
  package func possibleAliases(of agent: AgentID) -> (AgentID) -> Bool {
    let servers = servers(of: agent).filter { !$0.hasSession || $0.isNamed }
    let prefixes = servers.compactMap { ClientKind(mcpClient: $0.clientName) }.map { $0.rawValue + "-" }
    return { other in prefixes.contains(where: "\(other)".hasPrefix) && !hasLockFile(other) }
  }

  /// The file that the idle hook locks, and in which it notes what it has reported.
  package func watchFile(of agent: AgentID) -> String { PathName.of("\(agent).watch", in: folder) }

  /// The file with the cursor up to which the post-tool hook has reported news.
  package func noticeCursorFile(of agent: AgentID) -> String { PathName.of("\(agent).told", in: folder) }

  package var servers: [ServerRecord] {
    names(in: folder).filter { $0.hasSuffix(".lock") }
      .flatMap { SmallFile.jsonLines(PathName.of($0, in: folder)).compactMap(ServerRecord.init) }
  }

  /// The numbered agents whose servers this process's parent started earlier. The client has restarted its server.
  package func agentsOfEarlierServers(prefix: String) -> [AgentID] {
    let parent = ProcessIdentity(getppid())?.description
    return servers.filter {
      $0.parent == parent && $0.isNumbered && !$0.isRunning && "\($0.agent)".hasPrefix(prefix + "-")
    }.map(\.agent)
  }

  // MARK: Bindings

  private var bindingsFolder: String { PathName.of("bindings", in: folder) }

  private func key(of session: ClientSession) -> String? {
    session.id.map { "\(session.client.rawValue)-\(SmallFile.name(for: $0))" }
  }

  private func key(of process: ProcessIdentity) -> String { SessionRegistry.processKeyPrefix + "\(process)" }

  private func bindings(_ key: String?) -> [Binding] {
    guard let key else { return [] }
    return SmallFile.jsonLines(PathName.of(key, in: bindingsFolder)).compactMap { json in
      guard let agent = json["agent"]?.stringValue.flatMap({ try? AgentID($0) }) else { return nil }
      let binding = Binding(agent: agent, server: json["server"]?.stringValue)
      return binding.server == nil || servers(of: agent).contains { $0.server == binding.server } ? binding : nil
    }
  }

  func bindings(of session: ClientSession) -> [Binding] { bindings(key(of: session)) }

  func bindings(of process: ProcessIdentity) -> [Binding] { bindings(key(of: process)) }

  private func add(_ binding: Binding, to key: String?) {
    guard let key, !bindings(key).contains(binding) else { return }
    SmallFile.append(json(of: binding), to: PathName.of(key, in: bindingsFolder))
  }

  private func json(of binding: Binding) -> StateValue {
    ["agent": StateValue("\(binding.agent)"), "server": binding.server.map { StateValue($0) } ?? .null]
  }

  /// Records that a server works for a session.
  package func bind(_ server: ServerRecord, to session: ClientSession) {
    if server.agent != session.derivedAgent {
      // A name that was derived from any session id is never given to an unrelated session.
      let isPermanent = server.hasSession && !server.isNamed
      add(Binding(agent: server.agent, server: isPermanent ? nil : server.server), to: key(of: session))
    }
    if let process = session.process { add(Binding(agent: server.agent, server: server.server), to: key(of: process)) }
  }

  /// Records that the running servers of these agents work for a session.
  package func bind(_ agents: [AgentID], to session: ClientSession) {
    for server in agents.flatMap(servers(of:)) where server.isRunning { bind(server, to: session) }
  }

  /// The name that a session had before it was resumed, if `/clear` gave it another id.
  package func permanentAgent(of session: ClientSession) -> AgentID? {
    bindings(of: session).last { $0.server == nil }?.agent
  }

  /// The agents whose running server is bound to a session.
  var boundAgents: Set<AgentID> {
    let keys = names(in: bindingsFolder).filter { !$0.hasPrefix(SessionRegistry.processKeyPrefix) }
    return Set(
      keys.flatMap { bindings($0) }.filter { $0.server.map(ProcessIdentity.isRunning) ?? false }.map(\.agent))
  }

  /// Records that a session has ended, and returns those of its agents that no other session still uses.
  package func end(_ session: ClientSession, agents: [AgentID]) -> [AgentID] {
    guard let key = key(of: session) else { return agents }
    // The same process may continue under a new session id.
    bind(agents, to: session)
    let kept = bindings(key).filter { $0.server == nil }
    let path = PathName.of(key, in: bindingsFolder)
    if kept.isEmpty {
      unlink(path)
    } else {
      SmallFile.replace(path, with: kept.flatMap { SmallFile.line(json(of: $0)) })
    }
    // A Claude Code process has one session at a time, so its earlier sessions do not count.
    let inUse = boundAgents.subtracting(session.process.map { bindings(of: $0).map(\.agent) } ?? [])
    return agents.filter { !inUse.contains($0) }
  }

  // MARK: Cleaning up

  func removeFiles(of agent: AgentID) {
    ActivityLog(of: agent, in: self).remove()
    for file in [watchFile(of: agent), noticeCursorFile(of: agent), lockFile(of: agent)] { unlink(file) }
  }

  /// Deletes an agent's files, unless a server has its name. A server in a container is only visible by its lock.
  package func removeFilesIfUnused(of agent: AgentID) {
    let descriptor = open(lockFile(of: agent), O_RDWR | O_CLOEXEC)
    guard descriptor >= 0 else { return removeFiles(of: agent) }
    defer { close(descriptor) }
    guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else { return }
    defer { flock(descriptor, LOCK_UN) }
    var status = stat()
    if fstat(descriptor, &status) == 0, status.st_nlink > 0 { removeFiles(of: agent) }
  }

  /// Deletes what killed sessions left behind.
  package func removeStaleFiles() {
    let cutoff = FileStamp.now - SessionRegistry.numberedNameLifetime.components.seconds * 1_000_000_000
    for server in servers where !server.isNamed && !server.isRunning {
      // While the client runs, its session-end hook may still need the record.
      if server.parent.map(ProcessIdentity.isRunning) ?? false { continue }
      if server.isNumbered, let stamp = FileStamp(lockFile(of: server.agent)), stamp.modified > cutoff { continue }
      removeFilesIfUnused(of: server.agent)
    }
    for key in names(in: bindingsFolder) where bindings(key).isEmpty { unlink(PathName.of(key, in: bindingsFolder)) }
    SmallFile.removeFiles(in: bindingsFolder, olderThan: SessionRegistry.bindingLifetime)
    for name in [ActivityLog.folderName, ShellSnapshot.folderName] {
      SmallFile.removeFiles(in: PathName.of(name, in: folder), olderThan: .seconds(86_400))
    }
  }

  private func names(in folder: String) -> [String] {
    ((try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []).sorted()
  }
}
