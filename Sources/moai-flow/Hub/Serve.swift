public import ArgumentParser
import CoreMetrics
import Foundation
public import Logging
import MoaiFlow
import MoaiFlowHub
import MoaiFlowNATS
import MoaiFlowSQLite
import MoaiFlowWorkspace

struct Serve: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "serve",
    abstract: "Serve the swarms of a data folder over HTTP.",
    discussion: """
      Starts a hub, and creates the data folder if it does not exist. When the hub is ready, it prints 'listening on \
      http://127.0.0.1:PORT'. It logs to standard error. On SIGTERM, it closes its streams, finishes the requests in \
      progress, and exits.

      Without tokens, the hub accepts only local connections and rejects requests from other websites. Once you create \
      a token (see 'moai-flow token'), every request needs a token. To let your own web page use the hub, pass \
      --allow-origin.

      Example:
        moai-flow serve --data swarm-data
        curl -X PUT localhost:8420/v1/swarms/default/state/greeting \\
          -H 'Content-Type: application/json' \\
          -d '{"value": "hello", "agent_id": "alice"}'
        curl -N localhost:8420/v1/swarms/default/changes \\
          -H 'Accept: text/event-stream'
      """)

  @Option(help: "The data folder (or MOAI_FLOW_DATA; default: the project's).", completion: .directory)
  var data: String?

  @Option(
    help: "A folder in the project (default: the current folder).",
    completion: .directory)
  var project: String?

  @Option(
    help: """
      The storage backend (or MOAI_FLOW_ENGINE; default: sqlite). Use sqlite for the data folder, or \
      nats://HOST:PORT,HOST:PORT for NATS JetStream servers that several hubs share. With NATS, one hub's --retention, \
      --failure-detection, --ask-after-ms and --answer-within-ms affect all hubs.
      """)
  var engine: String?

  @Option(help: "The address to listen on (or MOAI_FLOW_HOST; default: 127.0.0.1).")
  var host: String?

  @Option(help: "The port to listen on (or MOAI_FLOW_PORT; default: 8420). Use 0 to pick a free port.")
  var port: Int?

  @Option(
    help: "The token file (or MOAI_FLOW_AUTH; default: tokens.json in the data folder).", completion: .file())
  var auth: String?

  @Option(
    help: ArgumentHelp(
      """
      Let web pages from this origin, such as http://localhost:3000, use the hub (or MOAI_FLOW_ALLOW_ORIGIN; default: \
      none). Repeat the option, or separate origins with commas. Without tokens, these pages have full access.
      """, valueName: "origin"))
  var allowOrigin: [String] = []

  @Option(
    help: """
      How long to keep history in swarms without a retention setting: 30d, 12h, 90m, or forever (or \
      MOAI_FLOW_RETENTION; default: forever). Current values are always kept.
      """)
  var retention: String?

  @Option(
    help: """
      How to detect unresponsive agents (or MOAI_FLOW_FAILURE_DETECTION; default: intervals). 'intervals' uses the \
      intervals that each agent registered with. 'phi' adapts to how regular its heartbeats have been.
      """)
  var failureDetection: FailureDetection?

  @Option(help: "The log level, from trace to critical (or MOAI_FLOW_LOG_LEVEL; default: notice).")
  var logLevel: Logger.Level?

  @Option(help: "The interval between heartbeats on an idle stream (or MOAI_FLOW_HEARTBEAT_MS; default: 15000).")
  var heartbeatMs: Int?

  @Option(
    help: "The timeout for idle connections, except streams (or MOAI_FLOW_IDLE_TIMEOUT_MS; default: 75000).")
  var idleTimeoutMs: Int?

  @Option(
    help: """
      How long an agent can be silent before the hub asks it for a heartbeat, if another agent is waiting for \
      something it holds (or MOAI_FLOW_ASK_AFTER_MS; default: 90000).
      """)
  var askAfterMs: Int?

  @Option(
    help: """
      How long an agent has to send the requested heartbeat before its tasks go to other agents (or \
      MOAI_FLOW_ANSWER_WITHIN_MS; default: 60000).
      """)
  var answerWithinMs: Int?

  @Option(
    help: ArgumentHelp(
      """
      The most memory to use, such as 512MB or 2GiB (or MOAI_FLOW_MAX_MEMORY; Linux only). Near the limit, the hub \
      closes idle swarms, and then refuses writes that add data.
      """, valueName: "size"))
  var maxMemory: String?

  @Option(
    help: ArgumentHelp(
      "The most data in each swarm, without its history, such as 10MB (or MOAI_FLOW_SWARM_QUOTA).", valueName: "size"))
  var swarmQuota: String?

  @Option(help: "Exit after this long without a request, such as 10m.")
  var idleExit: String?

  @Option(
    help:
      """
      A JSON configuration file. It can set data, engine, host, port, auth, allow_origin, retention, \
      failure_detection, log_level, heartbeat_ms, idle_timeout_ms, ask_after_ms, answer_within_ms, max_memory and \
      swarm_quota.
      """,
    completion: .file())
  var config: String?

  func run() async throws {
    let settings = try ServeSettings(
      data: data, project: project, engine: engine, host: host, port: port, auth: auth, retention: retention,
      failureDetection: failureDetection, logLevel: logLevel, heartbeat: heartbeatMs, idleTimeout: idleTimeoutMs,
      askAfter: askAfterMs, answerWithin: answerWithinMs, allowedOrigins: allowOrigin, maxMemory: maxMemory,
      swarmQuota: swarmQuota, file: config)
    var configuration = HubConfiguration()
    configuration.host = settings.host
    configuration.port = settings.port
    configuration.allowedOrigins = settings.allowedOrigins
    configuration.heartbeat = settings.heartbeat
    configuration.idleTimeout = settings.idleTimeout
    configuration.retention = settings.retention
    configuration.failureDetection = settings.failureDetection
    configuration.askAfter = settings.askAfter
    configuration.answerWithin = settings.answerWithin
    configuration.memoryBytes = settings.maxMemory
    configuration.swarmQuotaBytes = settings.swarmQuota
    configuration.ownsProcess = true
    // Tests set the variable to 0, so that swarms close as early as they may.
    let idleTime = ProcessInfo.processInfo.environment["MOAI_FLOW_SWARM_IDLE_MS"].flatMap { UInt32($0) }
    configuration.swarmIdleTimeout = .milliseconds(idleTime ?? 300_000)
    configuration.namedSettings = settings.named
    configuration.name = "\(ProcessInfo.processInfo.hostName):\(DataFolder(path: settings.data).absolutePath)"
    configuration.tokens = settings.tokens
    configuration.scratchFolder = settings.data
    configuration.runs = FolderRunArchive(dataFolder: settings.data)
    let projectName = Project.name(ofDataFolder: settings.data)
    configuration.projectName = projectName
    // For tests, which hold both ways against the same expectations.
    let metrics = MetricsRegistry()
    MetricsSystem.bootstrap(metrics)
    configuration.metrics = metrics
    var logger = Logger(label: "moai-flow", factory: { StreamLogHandler.standardError(label: $0) })
    logger.logLevel = settings.logLevel
    logger.notice("starting", metadata: settings.metadata)
    if settings.nats == nil { try TestClock.install(in: &configuration, logger: logger) }
    OpenFileLimit.raise()
    let lock = try await settings.nats == nil ? nil : lock(settings.data)
    defer { lock?.release() }
    if settings.nats != nil || FileManager.default.fileExists(atPath: settings.data + "/swarms.sqlite") {
      // Clients pause for up to three seconds between attempts.
      configuration.reconnectionTime = .seconds(4)
    }
    let store = try await openStore(settings, configuration.time, logger)
    if case .relaxed(let why) = store.durability {
      logger.warning("the last writes may be lost if the power fails", metadata: ["reason": "\(why)"])
    }
    configuration.writeBackup = { [tokenPath = settings.tokens.path] store, path throws(JournalError) in
      _ = try await SQLiteStore.backup(of: store, to: path, requiresTokens: FileKind(at: tokenPath) != .none)
    }
    if let store = store as? SQLiteStore {
      try await TokenRequirement.adopt(from: store, into: settings.tokens)
      let size = FolderSize(of: store)
      configuration.storedBytes = { size.bytes }
    }
    if settings.nats != nil {
      configuration.historyIndexes = HistoryFolder(in: settings.data)
      logger.notice("synchronized tokens with the NATS servers", metadata: ["auth": "\(settings.shownAuth)"])
    }
    let notifier = Notifier(project: projectName, logger: logger)
    configuration.hasPendingNotifications = { notifier.isBehind($0) }
    let hub: Hub
    do {
      hub = try Hub(store: store, configuration: configuration, logger: logger)
    } catch {
      try? await store.close()
      throw Failure(.usage, "\(error)")
    }
    if let idleExit { try Serve.end(hub, whenIdleFor: try DurationText.duration(idleExit, of: "--idle-exit")) }
    let watch = FolderWatch(settings.data)
    let watching = [
      Task { [logger] in await watch.exitWhenLost(logger) },
      Task { await notifier.run(for: hub) },
      Task { if settings.nats == nil { await watch.saveReservations(of: hub) } },
      Task { await FreeMemory.releasePeriodically() },
    ]
    defer { for task in watching { task.cancel() } }
    let host = settings.host.contains(":") ? "[\(settings.host)]" : settings.host
    let address = HubAddress(folder: settings.data)
    let (tokens, hasSwarmsHere) = (settings.ownAuth, settings.nats == nil)
    try await hub.run { [logger] port in
      let url = "http://\(host):\(port)"
      let note = HubNote(url: url, id: hub.id, tokens: tokens, hasSwarmsHere: hasSwarmsHere)
      do { try address.write(note) } catch {
        logger.warning("cannot write the hub's address to the data folder", metadata: ["error": "\(error)"])
      }
      try? Terminal.write("listening on \(url)")
    }
    if address.note?.id == hub.id { address.remove() }
  }

  /// Ends this process as SIGTERM does.
  private static func end(_ hub: Hub, whenIdleFor limit: Duration) throws {
    Task {
      while hub.idle < limit { try await Task.sleep(for: min(limit, .seconds(1))) }
      kill(getpid(), SIGTERM)
    }
  }

  /// Makes a folder the own one of a hub that keeps its swarms on servers: for the tokens, and the address under which commands find it.
  private func lock(_ folder: String) async throws -> FolderLock {
    try SQLiteStore.makeFolder(folder)
    var attempts = 20
    while true {
      do { return try FolderLock(folder: folder, now: SQLiteStore.Sources.system.now()) } catch {
        guard case .locked(_, let holder) = error else { throw error }
        attempts -= 1
        guard attempts > 0 else {
          throw Failure(.engine, "\(folder) is in use by \(holder); pass another folder for this hub with --data")
        }
      }
      // A command has it only for a moment.
      try await Task.sleep(for: .milliseconds(50))
    }
  }

  /// Opens the store and synchronizes the tokens. Waits for servers that are not running yet.
  private func connect(_ nats: NATSOptions, _ tokens: TokenFile, _ logger: Logger) async throws -> any JournalStore {
    var loggedAt: ContinuousClock.Instant?
    while true {
      let failure: JournalError
      do {
        let store = try await NATSStore.open(nats) { logger.warning("\($0)") }
        do {
          if let notes = store as? any SharedNotes {
            try await SharedTokens(tokens, notes).synchronise()
            try await TokenRequirement.enforce(notes, on: tokens)
          }
          return store
        } catch let error as JournalError {
          try? await store.close()
          failure = error
        }
      } catch let error as JournalError where error.isNATSUnavailable {
        failure = error
      }
      if loggedAt.map({ .now - $0 >= .seconds(30) }) ?? true {
        logger.warning("waiting for the NATS servers", metadata: ["error": "\(failure)"])
        loggedAt = .now
      }
      try await Task.sleep(for: .milliseconds(500))
    }
  }

  private func openStore(_ settings: ServeSettings, _ time: HubTime, _ logger: Logger) async throws -> any JournalStore
  {
    let note = ServersNote(folder: settings.data)
    if let nats = settings.nats {
      let store = try await connect(nats, settings.tokens, logger)
      // Swarms that a user has of his own are no older ones of these.
      if settings.isOwnFolder, SQLiteStore.isThere(in: settings.data) { return store }
      do { try note.write(nats.servers) } catch {
        logger.warning("cannot record the NATS server addresses in the data folder", metadata: ["error": "\(error)"])
      }
      return store
    }
    // Whoever names the engine wants the swarms in the folder.
    if !settings.namesEngine { try DataFolder(path: settings.data).requireOwnSwarms() }
    var sources = SQLiteStore.Sources.system
    sources.now = time.wallMilliseconds
    let opened: Result<SQLiteStore, JournalError>
    do { opened = .success(try await SQLiteStore(folder: settings.data, sources: sources)) } catch {
      opened = .failure(error)
    }
    if case .failure(.locked(let folder, let holder)) = opened {
      if let hub = UnreachableHub(folder: folder), !hub.isListening { throw hub.failure }
      let hub = HubAddress(folder: folder).url.map { ", whose hub is at \($0)" } ?? ""
      throw Failure(
        .engine,
        """
        cannot start a hub, because \(folder) is in use by \(holder)\(hub); if that is a hub, stop it with 'moai-flow \
        stop'. Otherwise, wait for it to exit, or pass another folder with --data
        """)
    }
    let store = try opened.get()
    note.remove()
    return store
  }
}

extension Logger.Level: @retroactive ExpressibleByArgument {}
