import MoaiFlow
import Synchronization

/// A disk that outlives the processes which use it: the in-memory engine, with faults, a wall clock that jumps, and a
/// memory of everything that it ever held.
///
/// Each process opens it through a door of its own. When the process crashes the door shuts, and the dice decide what
/// became of the append under way: stored whole, cut, or not at all.
final class SimulatedDisk: Sendable {
  /// What the next append meets.
  enum AppendFault: CaseIterable, Sendable {
    case full, failed
    /// The engine does not know what became of the batch; it stored it, or it did not.
    case uncertainStored, uncertainLost
    /// Only the first entry of the batch is taken.
    case cut
    /// The engine stores the batch twice.
    case twice
    case slow
  }

  /// A checkpoint as the engine gave it back after it was saved.
  struct SavedCheckpoint: Sendable {
    let header: CheckpointHeader
    let records: [CheckpointRecord]
  }

  /// What the disk held under one epoch.
  struct Era: Sendable {
    let epoch: Epoch
    var pastEpochs: [PastEpoch] = []
    /// Entries up to here came with a restored backup.
    let inherited: Revision
    /// Where the engine's entries began, and what stood there, if the backup was of a journal that had been trimmed.
    let floor: SavedCheckpoint?
    /// Every entry that there ever was, from revision 1 on, also those that the engine was told to trim.
    var entries: [JournalEntry]
    /// When each was stored, in milliseconds of the run.
    var storedAt: [Int64] = []
    var checkpoints: [SavedCheckpoint] = []
  }

  private struct Backup: Sendable {
    let epochs: [PastEpoch]
    let floor: SavedCheckpoint?
    /// After the floor.
    let entries: [JournalEntry]
    /// From revision 1 on.
    let history: [JournalEntry]
  }

  struct Faults {
    var appends: [AppendFault] = []
    var saves = 0
    var reads = 0
    var random: SplitMix64
  }

  let time = WallClock()
  let faults: Mutex<Faults>
  /// Rings when something was stored, or a process died.
  let bell = Bell()
  let talk = SimulatedTalk()
  private let clock = SimulatedClock()
  private let store: InMemoryStore
  private let eras = Mutex<[Era]>([])
  private let backup = Mutex<Backup?>(nil)
  /// For each hub, the number of partitions that separate it from the journal and from the other hubs.
  private let partitions = Mutex<[Int: Int]>([:])

  init(seed: UInt64, largestBatch: Int) {
    faults = Mutex(Faults(random: SplitMix64(seed: seed)))
    let ids = SeededIDs(seed: ~seed)
    store = InMemoryStore(largestBatch: largestBatch, now: { [time] in time.now }, newEpoch: { ids.epoch() })
  }

  func willAppend(_ fault: AppendFault) { faults.withLock { $0.appends.append(fault) } }
  func willFailSave() { faults.withLock { $0.saves += 1 } }
  func willFailRead() { faults.withLock { $0.reads += 1 } }
  func forgetFaults() { faults.withLock { ($0.appends, $0.saves, $0.reads) = ([], 0, 0) } }

  /// The last entry that was stored.
  var head: Revision { eras.withLock { Revision($0.last?.entries.count ?? 0) } }

  /// The last entry that had been stored at a time of the run.
  func head(at milliseconds: Int64) -> Revision {
    eras.withLock { Revision($0.last?.storedAt.count { $0 <= milliseconds } ?? 0) }
  }

  func isPartitioned(_ party: Int?) -> Bool {
    party.map { party in partitions.withLock { $0[party] ?? 0 > 0 } } ?? false
  }

  /// Cuts hubs off while `body` runs. Their calls to the journal are delivered afterwards.
  func partitioning(_ parties: [Int], during body: () async -> Void) async {
    partitions.withLock { for party in parties { $0[party, default: 0] += 1 } }
    await body()
    partitions.withLock { for party in parties { $0[party, default: 0] -= 1 } }
    bell.ring()
  }

  /// Opens the disk for a process.
  ///
  /// - Parameter party: which of several hubs it is that write at once; nil: there is one.
  func open(as party: Int? = nil) async throws(JournalError) -> SimulatedStore {
    let journal = try await store.open(.default)
    eras.withLock { eras in
      if eras.isEmpty { eras.append(Era(epoch: journal.epoch, inherited: 0, floor: nil, entries: [])) }
    }
    return SimulatedStore(journal: journal, disk: self, party: party)
  }

  /// Copies what was stored since the last time into the memory of everything.
  func remember(_ journal: any Journal) async throws(JournalError) {
    let known = eras.withLock { Revision($0[$0.count - 1].entries.count) }
    let new = try await journal.read(after: known, entryLimit: .max, byteLimit: .max)
    let now = clock.milliseconds
    eras.withLock { eras in
      // Another process may have done the same meanwhile.
      let fresh = new.filter { $0.revision > Revision(eras[eras.count - 1].entries.count) }
      eras[eras.count - 1].entries += fresh
      eras[eras.count - 1].storedAt += fresh.map { _ in now }
    }
    bell.ring()
  }

  func note(_ checkpoint: SavedCheckpoint) {
    eras.withLock { $0[$0.count - 1].checkpoints.append(checkpoint) }
  }

  /// Keeps a copy of what is stored now.
  func backUp() async throws(JournalError) {
    let journal = try await store.open(.default)
    try await remember(journal)
    let history = eras.withLock { $0[$0.count - 1].entries }
    var floor: SavedCheckpoint?
    let horizon = try await journal.horizon()
    if let header = try await journal.checkpoints().first(where: { $0.revision == horizon }) {
      floor = SavedCheckpoint(
        header: header, records: try await journal.checkpointRecords(of: horizon, after: nil, limit: .max))
    }
    let entries = try await journal.read(after: horizon, entryLimit: .max, byteLimit: .max)
    let epochs = journal.pastEpochs.followed(by: journal.epoch, last: Revision(history.count))
    backup.withLock { $0 = Backup(epochs: epochs, floor: floor, entries: entries, history: history) }
  }

  /// Puts the backup, if there is one, in place of what is stored, under a new epoch.
  func restoreBackup() async throws(JournalError) {
    guard let backup = backup.withLock({ $0 }) else { return }
    try await store.delete(.default)
    let checkpoint = backup.floor.map { RestoredCheckpoint($0.header, records: Pages($0.records)) }
    let journal = try await store.restore(
      .default, checkpoint: checkpoint, entries: Pages(backup.entries), after: backup.epochs)
    eras.withLock {
      $0.append(
        Era(
          epoch: journal.epoch, pastEpochs: backup.epochs, inherited: Revision(backup.history.count),
          floor: backup.floor,
          entries: backup.history, storedAt: backup.history.map { _ in clock.milliseconds }))
    }
  }

  /// Everything that was ever stored, epoch by epoch.
  var history: [Era] { eras.withLock { $0 } }
}
