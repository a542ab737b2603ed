import Foundation
public import Logging
public import MoaiFlow
import NIOCore
import ServiceLifecycle
import UnixSignals

/// A hub: where agents of other processes and languages meet, over HTTP and server-sent events.
public struct Hub: Sendable {
  let context: HubContext
  private let configuration: HubConfiguration
  static let serverName = "moai-flow"
  private let logger: Logger

  /// The store holds the swarms. The hub closes it when it ends, also if it could not listen: the next hub needs one that is open.
  ///
  /// - Throws: if the address can be reached from elsewhere, and nothing protects it.
  public init(
    store: any JournalStore, configuration: HubConfiguration, logger: Logger
  ) throws(HubConfigurationError) {
    guard 0...65_535 ~= configuration.port else {
      throw HubConfigurationError("a port must be between 0 and 65535, not \(configuration.port)")
    }
    if let bytes = configuration.memoryBytes {
      guard SystemResources.memory != nil else { throw HubConfigurationError("a memory limit needs Linux") }
      guard bytes >= MemoryLimit.smallest else { throw HubConfigurationError("a memory limit must be at least 256MB") }
    }
    self.configuration = configuration
    self.logger = logger
    context = try HubContext(configuration: configuration, store: store, logger: logger)
  }

  /// By which it knows itself, new at every start.
  public var id: String { context.id }

  package var openSwarms: [Swarm] { get async { await context.swarms.running } }

  /// How long nobody has asked for anything, or had a stream open.
  public var idle: Duration { context.idle }

  /// Serves until the process is told to end by SIGTERM or SIGINT, or the task is cancelled; then ends streams at once,
  /// finishes what is under way, and saves a checkpoint of each swarm.
  ///
  /// A program that goes on afterwards does not end by these signals any more; `signal(SIGTERM, SIG_DFL)` changes that.
  ///
  /// - Parameter whenListening: called with the port once requests are taken.
  /// - Throws: ``HubStartError`` if it cannot listen, or its store is closed.
  public func run(whenListening: @escaping @Sendable (Int) async -> Void) async throws {
    try await run(endedBy: [.sigterm, .sigint], whenListening: whenListening)
  }

  /// - Parameter signals: a process that has waited for one does not end by it any more, so tests wait for none.
  func run(endedBy signals: [UnixSignal], whenListening: @escaping @Sendable (Int) async -> Void) async throws {
    // Services stop in reverse order, so deadlines still fire while the last requests finish.
    var group = ServiceGroupConfiguration(
      services: [HubMaintenance(context: context), HTTPServer(hub: context, whenListening: whenListening)],
      gracefulShutdownSignals: signals, logger: logger)
    group.maximumGracefulShutdownDuration = configuration.shutdownLimit
    let services = ServiceGroup(configuration: group)
    // In a task that nobody cancels: what is under way would be cut off, and checkpoints not saved.
    let serving = Task { try await serve(services) }
    try await withTaskCancellationHandler {
      try await serving.value
    } onCancel: {
      Task { await services.triggerGracefulShutdown() }
    }
  }

  private func serve(_ services: ServiceGroup) async throws {
    if await context.swarms.areOver() {
      throw HubStartError(
        "the hub cannot start, because the store was closed when an earlier hub stopped; open the store again, and create a new Hub with it"
      )
    }
    BackupFile.removeLeftovers(configuration)
    await context.swarms.removeUnusedIndexes()
    // Before the first request.
    await context.shareSettings()
    let outcome: Result<Void, any Error>
    do {
      try await services.run()
      outcome = .success(())
    } catch let error as IOError {
      outcome = .failure(
        HubStartError(
          "the hub cannot listen on \(configuration.host) port \(configuration.port): \(Hub.reason(error.errnoCode))"))
    } catch {
      outcome = .failure(error)
    }
    context.streams.endAll()
    context.waits.endAll()
    await context.swarms.close()
    try outcome.get()
  }
}

extension Hub {
  /// A swarm as this hub serves it, for agents of the hub's own program; made if there is none. They and the hub's clients hear each other,
  /// and while the hub runs it looks after them all.
  ///
  /// The swarm stays open until the hub stops, deletes it or repairs it. After that it throws `.closed`, and you must ask
  /// for it again. Do not close it yourself, because the hub's clients use the same instance.
  ///
  /// - Throws: `.closed` once the hub has ended.
  public func swarm(
    _ name: SwarmName = .default, createIfMissing: Bool = true
  ) async throws(SwarmError) -> Swarm {
    try await context.swarms.swarm(name, createIfMissing: createIfMissing)
  }

  /// The same for a name that comes from outside.
  public func swarm(_ name: String, createIfMissing: Bool = true) async throws(SwarmError) -> Swarm {
    let valid: SwarmName
    do { valid = try SwarmName(name) } catch { throw .invalid(field: "/swarm", error.problem) }
    return try await swarm(valid, createIfMissing: createIfMissing)
  }
}

extension Hub {
  private static func reason(_ code: CInt) -> String {
    code == EADDRINUSE
      ? "the port is in use; choose another port, or 0 for a free one" : String(cString: strerror(code))
  }
}

/// Why a hub did not come to serve.
public struct HubStartError: Error, Sendable, CustomStringConvertible {
  public let description: String

  init(_ description: String) {
    self.description = description
  }
}

/// Why a hub does not start as it was configured.
public struct HubConfigurationError: Error, Sendable, CustomStringConvertible {
  public let description: String

  init(_ description: String) {
    self.description = description
  }
}
