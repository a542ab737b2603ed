import Dispatch
import GRDB
import MoaiFlow
import Synchronization

/// An open file with its lock and its writer, shared by a store and its journals. The last of them to go closes it.
final class OpenFile: Sendable {
  private enum Access: Sendable {
    case writing(DatabasePool, CommitQueue, FolderLock)
    case reading(FileReader)
  }

  let path: String
  private let access: Access
  let isClosing = Atomic(false)
  /// The reads in progress, or nil once the file is closed. GRDB does not allow a read to start while its pool closes.
  private let reads = Mutex<DispatchGroup?>(DispatchGroup())
  /// By swarm: what puts its checkpoints in order while nobody waits for it.
  private let settling = Mutex<[Int64: Task<Void, Never>]>([:])
  /// Of those who put a swarm's checkpoints in order: two at once could write older records over newer ones.
  let turns = SwarmTurns()
  private let logEraser = LogEraser()
  /// False if the database has pages that ``PageScrubber`` has missed.
  private let isScrubbed: Bool

  private init(path: String, access: Access, isScrubbed: Bool = true) {
    self.isScrubbed = isScrubbed
    self.path = path
    self.access = access
  }

  /// The connections that share the file with others.
  var pool: DatabasePool? {
    switch access {
    case .writing(let pool, _, _): pool
    case .reading(let file): file.present?.reader as? DatabasePool
    }
  }
  private var commitQueue: CommitQueue? { if case .writing(_, let queue, _) = access { queue } else { nil } }
  private var isClosed: Bool { reads.withLock { $0 == nil } }
  var isReadOnly: Bool { commitQueue == nil }

  static func writing(folder: String, sources: SQLiteStore.Sources) throws(JournalError) -> OpenFile {
    try DataFolder.make(folder)
    let file = try DatabaseFile(folder: folder)
    // Before the lock: its file says which newer program that was, until this process writes there.
    try file.refuseNewer()
    let lock = try FolderLock(folder: file.folder, now: sources.now())
    let previous = lock.previousPageState
    // If a holder has crashed and its WAL is gone, another program has moved the pages without scrubbing them.
    let isDue = previous == .unscrubbed || previous != .scrubbed && file.isLogEmpty && FileState(path: file.path).exists
    lock.record(isDue ? .unscrubbed : .logged)
    let pool = try file.openForWriting(newEpoch: sources.newEpoch)
    let isScrubbed = !isDue || DatabaseFile.scrubAllPages(in: pool)
    if isDue, isScrubbed { lock.record(.logged) }
    let commitQueue = CommitQueue(pool: pool, path: file.path, now: sources.now)
    return OpenFile(path: file.path, access: .writing(pool, commitQueue, lock), isScrubbed: isScrubbed)
  }

  static func reading(folder: String) throws(JournalError) -> OpenFile {
    let file = try DatabaseFile(folder: folder)
    return OpenFile(path: file.path, access: .reading(try FileReader(file)))
  }

  /// - Throws: `.readOnly` if the file was opened for reading.
  func writer() throws(JournalError) -> CommitQueue {
    if isClosed { throw .closed }
    guard let commitQueue else { throw .readOnly(path) }
    return commitQueue
  }

  /// Reads in one snapshot, beside the writer.
  func read<Value: Sendable>(
    _ body: @escaping @Sendable (Database) throws -> Value
  ) async throws(JournalError) -> Value {
    try await readConfirming { db, _ in try body(db) }
  }

  /// The same for who does with what he reads what cannot be taken back: `confirm` throws where it would have to be read again.
  func readConfirming<Value: Sendable>(
    _ body: @escaping @Sendable (_ db: Database, _ confirm: () throws -> Void) throws -> Value
  ) async throws(JournalError) -> Value {
    if isClosed { throw .closed }
    switch access {
    case .writing(let pool, let queue, _):
      if queue.isUnflushed { _ = try await queue.settle() }
      return try await read(by: pool) { try body($0) {} }.get()
    case .reading(let file):
      for _ in 1...FileReader.attempts {
        let view: FileReader.View
        if let present = file.present { view = present } else { view = try await onThread(file.current) }
        let outcome = await read(by: view.reader) { db in try body(db) { try file.confirm(view) } }
        if file.isTrue(view) { return try outcome.get() }
      }
      throw file.restless
    }
  }

  private func read<Value: Sendable>(
    by reader: any DatabaseReader, _ body: @escaping @Sendable (Database) throws -> Value
  ) async -> Result<Value, JournalError> {
    let group = reads.withLock { group in
      group?.enter()
      return group
    }
    guard let group else { return .failure(.closed) }
    return await withCheckedContinuation { (continuation: CheckedContinuation<Result<Value, JournalError>, Never>) in
      reader.asyncRead { db in
        defer { group.leave() }
        // Queued reads must not delay the closing.
        if self.isClosed { return continuation.resume(returning: .failure(.closed)) }
        let outcome = Result { try body(try db.get()) }
        continuation.resume(
          returning: outcome.mapError { error in
            self.isClosed ? .closed : JournalError(error, path: self.path)
          })
      }
    }
  }

  /// Makes sure that what can be read now is all there will be, after a COMMIT whose outcome was open (``CommitQueue/settle()``).
  ///
  /// - Returns: whether there was one.
  func settle() async throws(JournalError) -> Bool {
    try await commitQueue?.settle() ?? false
  }

  /// Removes what deleted and half restored swarms left behind.
  func removeDiscarded() async throws(JournalError) {
    while try await writer().change({ try Discarded.removeSome(in: $0.db) }) {}
    try await emptyLog()
  }

  /// Removes the bytes of deleted rows from the WAL and the database. The cost depends only on the WAL's size.
  func emptyLog() async throws(JournalError) {
    _ = try await writer().settle()
    try await logEraser.emptyLog(of: self)
  }

  func knownHead(of swarm: SwarmRow) throws(JournalError) -> Revision? {
    if isClosed { throw .closed }
    return commitQueue?.knownHead(of: swarm)
  }

  /// Has a swarm's checkpoints put in order in the background, one time after the other.
  ///
  /// - Parameter step: some of the work; returns whether there are more. The file is closed after the one under way.
  func settle(_ swarm: SwarmRow, _ step: @escaping @Sendable () async -> Bool) {
    settling.withLock { tasks in
      guard tasks[swarm.id] == nil, !isClosing.load(ordering: .acquiring) else { return }
      tasks[swarm.id] = Task {
        while !isClosing.load(ordering: .acquiring), await step() {}
        settling.withLock { $0[swarm.id] = nil }
      }
    }
  }

  /// Returns when nothing is put in order any more.
  func settled() async {
    for task in settling.withLock({ Array($0.values) }) { await task.value }
  }

  func close() async throws(JournalError) {
    guard !isClosing.exchange(true, ordering: .acquiringAndReleasing) else { return }
    // A program that writes little and ends would otherwise leave it to the next, and that one to another.
    await settled()
    let startedReads = reads.withLock { exchange(&$0, with: nil) }
    await commitQueue?.close()
    if let startedReads {
      await withCheckedContinuation { continuation in startedReads.notify(queue: .global()) { continuation.resume() } }
    }
    try await onThread { [path, access, isScrubbed] () throws(JournalError) in
      do {
        switch access {
        case .reading(let file): try file.close()
        case .writing(let pool, _, let lock):
          defer { lock.release() }
          // SQLite checkpoints and removes the log only if the writer closes last, so the readers are released first.
          // A reader can outlive that, so the checkpoint is explicit. If it fails, the log still has the commits.
          let frames = try? pool.barrierWriteWithoutTransaction { try $0.checkpoint(.passive) }
          if let frames, frames.walFrameCount == frames.checkpointedFrameCount, isScrubbed { lock.record(.scrubbed) }
          pool.releaseMemory()
          try pool.close()
        }
      } catch {
        throw JournalError(error, path: path)
      }
    }
  }
}
