package import MoaiFlow
import Synchronization

/// What a disk may do to everything that is written, for as long as it lasts.
public enum DiskFault: Sendable, CaseIterable {
  /// There is no room.
  case full
  /// Writing fails, so nothing is stored.
  case failsToWrite
  /// Writing succeeds and the flush fails, so nobody knows what is stored.
  case failsToFlush
}

/// The disk below journals in memory: it fails from one call to the next, and until then does nothing.
package final class FaultyDisk: Sendable {
  private struct State {
    var fault: DiskFault?
    /// The last entry that is known to be stored, while what came after it is in doubt.
    var knownHead: Revision?
  }

  private let state = Mutex(State())

  package init() {}

  package func fail(_ fault: DiskFault) { state.withLock { $0.fault = fault } }
  package func mend() { state.withLock { $0 = State() } }

  /// Stores what `body` stores, and fails as the disk does.
  func write<Value>(
    to journal: any Journal, _ body: () async throws(JournalError) -> Value
  ) async throws(JournalError) -> Value {
    switch state.withLock({ $0.fault }) {
    case nil: return try await body()
    case .full: throw .full("the faulty disk")
    case .failsToWrite: throw .failed("the faulty disk cannot be written")
    case .failsToFlush:
      let head = try await journal.head()
      state.withLock { $0.knownHead = $0.knownHead ?? head }
      _ = try await body()
      throw .uncertain("the faulty disk cannot be flushed")
    }
  }

  /// The entries of a page that are known to be stored.
  ///
  /// - Throws: `.failed` where the end would have to be known, and is not.
  func known(_ page: [JournalEntry]) throws(JournalError) -> [JournalEntry] {
    guard let head = state.withLock({ $0.knownHead }) else { return page }
    let known = page.filter { $0.revision <= head }
    guard !known.isEmpty else { throw .failed("what is behind revision \(head) is not known") }
    return known
  }
}

/// A store on such a disk.
package final class FaultyStore: JournalStore {
  package let disk = FaultyDisk()
  /// What it keeps its journals in.
  package let store: any JournalStore

  package init(_ store: any JournalStore) {
    self.store = store
  }

  package func swarms() async throws(JournalError) -> [SwarmName] { try await store.swarms() }

  package func create(_ swarm: SwarmName) async throws(JournalError) -> any Journal {
    FaultyJournal(try await store.create(swarm), disk: disk)
  }

  package func open(_ swarm: SwarmName) async throws(JournalError) -> any Journal {
    FaultyJournal(try await store.open(swarm), disk: disk)
  }

  package func delete(_ swarm: SwarmName) async throws(JournalError) { try await store.delete(swarm) }

  package func restore(
    _ swarm: SwarmName, checkpoint: RestoredCheckpoint?, entries: Pages<JournalEntry>, after past: [PastEpoch]
  ) async throws(JournalError) -> any Journal {
    FaultyJournal(try await store.restore(swarm, checkpoint: checkpoint, entries: entries, after: past), disk: disk)
  }

  package func close() async throws(JournalError) { try await store.close() }
}

extension JournalContract.Disk {
  /// That of a ``FaultyStore``.
  package static var faulty: Self {
    Self(
      fail: { store, fault throws(JournalError) in try disk(of: store).fail(fault) },
      mend: { store throws(JournalError) in try disk(of: store).mend() })
  }

  private static func disk(of store: any JournalStore) throws(JournalError) -> FaultyDisk {
    guard let store = store as? FaultyStore else { throw .failed("the store is on another disk") }
    return store.disk
  }
}
