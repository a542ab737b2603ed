import Foundation
import MoaiFlow
import MoaiFlowClient
import MoaiFlowHub
import MoaiFlowNATS
import MoaiFlowSQLite

/// A data folder, or the servers of NATS that keep swarms in its place, opened for as long as one command needs it.
///
/// Reading takes no lock: it works beside a process that holds the folder, and on a folder that cannot be written.
struct DataFolder {
  /// `nats://…` for servers.
  let path: String

  var isOnServers: Bool { path.contains("://") }

  /// Opens the store for reading.
  func reading<Result>(_ body: (any JournalStore) async throws -> Result) async throws -> Result {
    guard !isOnServers else { return try await closing(try await servers(isNew: false), body) }
    try requireSwarms()
    return try await closing(try await SQLiteStore(readingFrom: path), body)
  }

  /// How long a command waits for another one that holds the folder. Most hold it for a moment; raising it makes it later
  /// known that one does not.
  private static let patience = Duration.seconds(5)

  /// Opens the store for writing; makes the folder, with the swarm `default`, if it is not there. Which commands may do that
  /// their ``FolderUse`` says.
  func writing<Result>(_ body: (any JournalStore) async throws -> Result) async throws -> Result {
    try await closing(isOnServers ? try await servers(isNew: true) : try await opened(), body)
  }

  private func servers(isNew: Bool) async throws -> any JournalStore {
    do {
      var options = try NATSOptions(address: path)
      options.makesSwarms = isNew
      return try await NATSStore.open(options)
    } catch JournalError.invalid(let what) {
      throw Failure(.usage, what)
    }
  }

  /// For who has found no hub that serves the folder, or needs it to himself.
  private func opened() async throws -> SQLiteStore {
    try requireOwnSwarms()
    let end = ContinuousClock.now + DataFolder.patience
    while true {
      do throws(JournalError) {
        return try await SQLiteStore(folder: path)
      } catch {
        guard case .locked = error, ContinuousClock.now < end else {
          throw UnreachableHub(folder: path)?.failure ?? error as any Error
        }
      }
      // A hub that has just started keeps it, and can be asked.
      if await HubClient.place(in: path) != nil { throw JournalError.locked(folder: path, holder: "a hub") }
      try await Task.sleep(for: .milliseconds(20))
    }
  }

  private func closing<Result>(
    _ store: any JournalStore, _ body: (any JournalStore) async throws -> Result
  ) async throws -> Result {
    let result: Result
    do {
      result = try await body(store)
    } catch {
      try? await store.close()
      throw explained(error)
    }
    try await store.close()
    return result
  }
}

extension DataFolder {
  /// Says of a swarm that is not there where it was looked for.
  private func explained(_ error: any Error) -> any Error {
    switch error {
    case JournalError.noSuchSwarm(let name), SwarmError.engine(.noSuchSwarm(let name)):
      Failure(.no, "there is no swarm \"\(name)\" in \(absolutePath); 'moai-flow swarms list' shows the swarms")
    default: error
    }
  }

  /// Opens one swarm for reading.
  func reading<Result>(
    _ name: SwarmName, _ body: (Swarm) async throws -> Result
  ) async throws -> Result {
    try await reading { store in try await body(try await Swarm.openAside(name, in: store)) }
  }

  /// Opens one swarm for writing. What was answered is durable before the checkpoint at the end, so that one may fail.
  func writing<Result>(
    _ name: SwarmName, _ body: (Swarm) async throws -> Result
  ) async throws -> Result {
    try await writing { store in
      var options = SwarmOptions()
      options.signatureVerifier = Ed25519Verifier()
      let swarm = try await Swarm.open(name, in: store, createIfMissing: false, options: options)
      let result: Result
      do {
        // No hub looks after the time, so whoever writes does.
        try await swarm.settleDue(now: Int64(Date.now.timeIntervalSince1970 * 1_000))
        result = try await body(swarm)
      } catch {
        try? await swarm.close()
        throw error
      }
      if isLarge { try? await ReservationSnapshot(of: swarm).save(for: name, in: path) }
      try? await swarm.close()
      return result
    }
  }
}

extension TargetOptions {
  /// What the data folder says of a key without its swarm being opened. `.unknown`: a hub must be asked, or the whole swarm read.
  func stored(_ key: String, at place: TargetPlace) async throws -> StoredReading {
    guard case .folder(let folder) = place, let key = try? StateKey(key) else { return .unknown }
    let name = try swarmName()
    return try await folder.reading { store in try await StoredReading(of: key, in: try await store.open(name)) }
  }

  /// Opens the swarm's journal in the data folder, for reading.
  func readingJournal<Result>(_ body: (any Journal) async throws -> Result) async throws -> Result {
    let name = try swarmName()
    return try await DataFolder(path: try folder()).reading { store in
      try await body(try await store.open(name))
    }
  }
}

extension Swarm {
  /// Attempts at a checkpoint that stays what it is while it is read. Another process saves one every few thousand
  /// entries, so the second attempt finds one that does.
  private static let attempts = 10

  /// Opens a swarm that another process may be writing: its checkpoint is read in pages, and must not have been replaced
  /// meanwhile.
  fileprivate static func openAside(_ name: SwarmName, in store: any JournalStore) async throws -> Swarm {
    let journal = try await store.open(name)
    if journal.finishesPasses { return try await Swarm.open(name, in: store, createIfMissing: false) }
    for _ in 1..<attempts {
      let before = try await journal.checkpoint()
      let opened: Result<Swarm, any Error>
      do {
        opened = .success(try await Swarm.open(name, in: store, createIfMissing: false))
      } catch {
        opened = .failure(error)
      }
      if try await journal.checkpoint() == before { return try opened.get() }
    }
    return try await Swarm.open(name, in: store, createIfMissing: false)
  }
}
