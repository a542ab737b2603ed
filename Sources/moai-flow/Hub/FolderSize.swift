import MoaiFlowSQLite
import Synchronization

/// The size of a store, for the metrics. Each swarm has an index file, so a slow measurement is reused for a while.
final class FolderSize: Sendable {
  private static let slow = Duration.milliseconds(50)

  private let store: SQLiteStore
  private let last = Mutex((bytes: Int64(0), expires: ContinuousClock.now))

  init(of store: SQLiteStore) { self.store = store }

  var bytes: Int64 {
    last.withLock { last in
      guard last.expires <= .now else { return last.bytes }
      let time = ContinuousClock().measure { last.bytes = store.storedBytes }
      if time > Self.slow { last.expires = .now + time * 200 }
      return last.bytes
    }
  }
}
