import Dispatch
import GRDB
import MoaiFlow
import Synchronization

/// The only writer of a file. The appends that arrive during a commit share the next one.
///
/// An fsync costs about as much as inserting ten rows, so concurrent appends of all swarms share transactions, up to
/// ``largestTransaction``. Raising it makes bulk loads a little faster, and other callers wait longer. The queue has
/// one job for each waiting caller. All work runs on its own dispatch queue, except for ``InlineCommits``.
final class CommitQueue: Sendable {
  static let largestTransaction = (entries: 4_096, bytes: 8 << 20)

  private enum Job: Sendable {
    case append(PendingAppend)
    /// Goes into a transaction with appends, if some wait.
    case tidying(PendingTidying)
    case other(@Sendable (_ queue: CommitQueue) -> Void)
  }

  private struct Waiting {
    var jobs: [Job] = []
    var isDraining = false
    var isClosed = false
  }

  private let pool: DatabasePool
  let now: @Sendable () -> Int64
  private let waiting = Mutex(Waiting())
  private let thread = DispatchQueue(label: "moaiflow.sqlite.writer")
  private let tails = CommittedTails()
  private let commits: DurableCommits
  let inlineCommits = InlineCommits()

  init(pool: DatabasePool, path: String, now: @escaping @Sendable () -> Int64) {
    self.pool = pool
    self.now = now
    commits = DurableCommits(path: path, version: Schema.version)
  }

  /// Appends a prefix of `entries`: all of them, up to the bounds of a transaction.
  func append(_ entries: [[UInt8]], to swarm: SwarmRow) async throws(JournalError) -> Appended {
    try await withCheckedContinuation { (continuation: CheckedContinuation<Result<Appended, JournalError>, Never>) in
      let append = PendingAppend(entries, to: swarm, continuation: continuation)
      if !enqueue(.append(append)) { continuation.resume(returning: .failure(.closed)) }
    }.get()
  }

  /// Runs `body` in a transaction of its own, in turn with the appends.
  func change<Value: Sendable>(
    _ body: @escaping @Sendable (inout WriteTransaction) throws -> Value
  ) async throws(JournalError) -> Value {
    try await withCheckedContinuation { (continuation: CheckedContinuation<Result<Value, JournalError>, Never>) in
      let isQueued = enqueue(
        .other { queue in
          continuation.resume(returning: queue.commit(body))
        })
      if !isQueued { continuation.resume(returning: .failure(.closed)) }
    }.get()
  }

  /// Runs `body` in turn with the appends, and in a transaction with those that wait: what changes nothing that anybody sees need not
  /// have an fsync of its own. If `body` throws, they are appended without it.
  func tidy(
    _ body: @escaping @Sendable (inout WriteTransaction) throws -> Bool
  ) async throws(JournalError) -> Bool {
    try await withCheckedContinuation { (continuation: CheckedContinuation<Result<Bool, JournalError>, Never>) in
      let isQueued = enqueue(.tidying(PendingTidying(body: body, continuation: continuation)))
      if !isQueued { continuation.resume(returning: .failure(.closed)) }
    }.get()
  }

  /// Runs `body` on the writing connection, in turn with the appends and outside any transaction.
  func betweenCommits<Value: Sendable>(_ body: @escaping @Sendable (Database) -> Value) async throws(JournalError)
    -> Value
  {
    try await withCheckedContinuation { (continuation: CheckedContinuation<Result<Value, JournalError>, Never>) in
      let isQueued = enqueue(.other { continuation.resume(returning: .success($0.pool.writeWithoutTransaction(body))) })
      if !isQueued { continuation.resume(returning: .failure(.closed)) }
    }.get()
  }

  /// The revision of the last committed entry, if it is known without asking the file.
  func knownHead(of swarm: SwarmRow) -> Revision? {
    tails.tail(of: swarm)?.head
  }

  /// Whether something can be read that may not last: then ``settle()`` comes before every reading.
  var isUnflushed: Bool { commits.isUnflushed }

  /// Makes sure that what can be read now is all there will be, after a COMMIT whose outcome was open. Costs nothing unless there
  /// was such a failure.
  ///
  /// - Returns: whether there was.
  /// - Throws: what keeps it open.
  func settle() async throws(JournalError) -> Bool {
    guard commits.isOpen else { return false }
    try await change { _ in }
    return true
  }

  /// Refuses new work and returns when everything queued before is done.
  func close() async {
    await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
      let isQueued = enqueue(.other { _ in continuation.resume() }, isLast: true)
      if !isQueued { continuation.resume() }
    }
  }

  // MARK: - Committing

  private func enqueue(_ job: Job, isLast: Bool = false) -> Bool {
    let (isQueued, mustStart) = waiting.withLock { waiting in
      guard !waiting.isClosed else { return (false, false) }
      waiting.isClosed = isLast
      waiting.jobs.append(job)
      defer { waiting.isDraining = true }
      return (true, !waiting.isDraining)
    }
    guard mustStart else { return isQueued }
    if case .append(let append) = job, append.isSmall, inlineCommits.borrowThread({ commitFirst(append) }) {
      return true
    }
    thread.async { self.drain() }
    return true
  }

  /// Commits the append at the front of the queue, and leaves later jobs to the writer's thread.
  private func commitFirst(_ append: PendingAppend) {
    commit([append], with: nil)
    let hasMore = waiting.withLock { waiting in
      waiting.jobs.removeFirst()
      waiting.isDraining = !waiting.jobs.isEmpty
      return waiting.isDraining
    }
    if hasMore { thread.async { self.drain() } }
  }

  private func drain() {
    while true {
      let batch = waiting.withLock { waiting in
        let batch = CommitQueue.takeBatch(from: &waiting.jobs)
        waiting.isDraining = !batch.isEmpty
        return batch
      }
      guard let first = batch.first else { return }
      if case .other(let run) = first {
        run(self)
      } else {
        var appends: [PendingAppend] = []
        var tidying: PendingTidying?
        for job in batch {
          switch job {
          case .append(let append): appends.append(append)
          case .tidying(let other): tidying = other
          case .other: break
          }
        }
        commit(appends, with: tidying)
      }
    }
  }

  /// One job of another kind; or as many appends as fit into a transaction, at least one, and one that tidies up.
  private static func takeBatch(from jobs: inout [Job]) -> [Job] {
    var room = largestTransaction
    var hasTidying = false
    var count = 0
    scan: for job in jobs {
      switch job {
      case .append(let append):
        guard count == 0 || (append.entries.count <= room.entries && append.bytes <= room.bytes) else { break scan }
        room.entries -= append.entries.count
        room.bytes -= append.bytes
      case .tidying:
        guard !hasTidying else { break scan }
        hasTidying = true
      case .other:
        if count == 0 { count = 1 }
        break scan
      }
      count += 1
    }
    let batch = Array(jobs.prefix(count))
    jobs.removeFirst(count)
    return batch
  }

  private func commit(_ appends: [PendingAppend], with tidying: PendingTidying?) {
    var tidied: Bool?
    let start = ContinuousClock.now
    let outcome = commit { transaction in
      tidied = try tidying?.body(&transaction)
      let appendedAt = self.now()
      return try appends.map { append in
        try append.insert(at: appendedAt, in: &transaction)
      }
    }
    inlineCommits.note(.now - start)
    switch outcome {
    case .success(let results):
      for (append, result) in zip(appends, results) { append.continuation.resume(returning: result) }
      if let tidied { tidying?.continuation.resume(returning: .success(tidied)) }
    case .failure(let error):
      tidying?.continuation.resume(returning: .failure(error))
      if tidying != nil, tidied == nil, !appends.isEmpty { return commit(appends, with: nil) }
      for append in appends { append.continuation.resume(returning: .failure(error)) }
    }
  }

  private func commit<Value>(_ body: (inout WriteTransaction) throws -> Value) -> Result<Value, JournalError> {
    pool.writeWithoutTransaction { db in
      do throws(JournalError) {
        var transaction = WriteTransaction(db: db, committed: tails)
        let value = try commits.commit(db) { try body(&transaction) }
        transaction.publish()
        return .success(value)
      } catch {
        tails.forgetAll()
        return .failure(error)
      }
    }
  }
}

/// A change that nobody sees, and that waits for its commit.
private struct PendingTidying: Sendable {
  let body: @Sendable (inout WriteTransaction) throws -> Bool
  let continuation: CheckedContinuation<Result<Bool, JournalError>, Never>
}

/// An append that waits for its commit.
private struct PendingAppend: Sendable {
  let swarm: SwarmRow
  let entries: ArraySlice<[UInt8]>
  let bytes: Int
  let continuation: CheckedContinuation<Result<Appended, JournalError>, Never>

  /// Takes the prefix that fits into one transaction.
  init(
    _ entries: [[UInt8]], to swarm: SwarmRow, continuation: CheckedContinuation<Result<Appended, JournalError>, Never>
  ) {
    var bytes = 0
    var count = 0
    for entry in entries.prefix(CommitQueue.largestTransaction.entries) {
      guard count == 0 || bytes + entry.count <= CommitQueue.largestTransaction.bytes else { break }
      bytes += entry.count
      count += 1
    }
    self.swarm = swarm
    self.entries = entries.prefix(count)
    self.bytes = bytes
    self.continuation = continuation
  }

  var isSmall: Bool {
    entries.count <= InlineCommits.largestAppend.entries && bytes <= InlineCommits.largestAppend.bytes
  }

  /// A swarm that is gone, or whose log is damaged, fails only its own appends; every other error fails the transaction.
  func insert(
    at appendedAt: Int64, in transaction: inout WriteTransaction
  ) throws -> Result<Appended, JournalError> {
    var tail: Tail
    do {
      tail = try transaction.tail(of: swarm)
    } catch let error as JournalError {
      return .failure(error)
    }
    let first = tail.head + 1
    try EntryRows.insert(entries.lazy.map { (appendedAt, $0) }, of: swarm, after: &tail, in: transaction.db)
    transaction.setTail(tail, of: swarm)
    return .success(Appended(firstRevision: first, count: entries.count, appendedAt: appendedAt))
  }
}
