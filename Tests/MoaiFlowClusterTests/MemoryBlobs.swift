import MoaiFlow
import MoaiFlowCluster
import Synchronization

/// An engine in memory whose appends go wrong as a test says. Stores that are made from one share what it holds.
final class MemoryBlobs: BlobStore {
  /// What the next append does.
  enum Step: Sendable {
    case succeeds
    /// Nothing comes in, and nobody says so.
    case isLost
    /// It comes in, and nobody says so.
    case isSilent
    /// It comes in when the next append arrives, and before that one.
    case isLate
    case isUnderWay
    case isUnanswered
    case isFull
    /// It comes in, nobody says so, and the engine forgets that this writer ever wrote, as after a trim.
    case isTrimmed
  }

  struct Content {
    var records: [String: BlobRecord] = [:]
    var versions: UInt64 = 0
    var logs: [Epoch: Log] = [:]
    var parts: [Part: [UInt8]] = [:]
    var steps: [Step] = []
    var late: (blob: [UInt8], epoch: Epoch, writer: UInt64, last: UInt64)?
  }

  struct Log {
    /// Without what was trimmed.
    var blobs: [StoredBlob] = []
    var end: UInt64 = 0
    var lastOf: [UInt64: UInt64] = [:]
    var readers: [(store: ObjectIdentifier, stream: AsyncStream<StoredBlob>.Continuation)] = []
    var listeners: [(store: ObjectIdentifier, stream: AsyncStream<[UInt8]>.Continuation)] = []
  }

  struct Part: Hashable {
    let epoch: Epoch
    let run: UInt64
    let number: Int
  }

  final class Shared: Sendable {
    let content = Mutex(Content())
  }

  let shared: Shared
  let blobLimit: Int
  var durability: Durability { .relaxed("it is in memory") }

  /// How often it was asked for a page of a log.
  let questions = Atomic(0)
  /// Runs before each page of a log is read.
  let willRead = Mutex<@Sendable () async -> Void>({})
  /// Runs before each part of a checkpoint is stored.
  let willPut = Mutex<@Sendable () async -> Void>({})
  /// Whether it is not told what others append, and has to ask.
  private let isDeaf: Bool

  /// How much later the answer to an append comes than others hear of the blob.
  private let delay: Duration?

  /// What it takes as one part of a checkpoint, in bytes.
  private let partLimit: Int

  init(
    _ shared: Shared = Shared(), blobLimit: Int = 1 << 20, partLimit: Int = .max, isDeaf: Bool = false,
    delay: Duration? = nil
  ) {
    self.partLimit = partLimit
    self.shared = shared
    self.delay = delay
    self.blobLimit = blobLimit
    self.isDeaf = isDeaf
  }

  func willAppend(_ steps: Step...) { shared.content.withLock { $0.steps += steps } }

  func records() async throws(BlobError) -> [String: BlobRecord] { shared.content.withLock { $0.records } }
  func record(_ name: String) async throws(BlobError) -> BlobRecord? {
    shared.content.withLock { $0.records[name] }
  }

  func replace(_ name: String, at version: UInt64, by bytes: [UInt8]) async throws(BlobError) -> UInt64? {
    shared.content.withLock { content in
      guard content.records[name]?.version ?? 0 == version else { return nil }
      content.versions += 1
      content.records[name] = BlobRecord(version: content.versions, bytes: bytes)
      return content.versions
    }
  }

  func makeLog(_ epoch: Epoch, for swarm: SwarmName) async throws(BlobError) {
    shared.content.withLock { $0.logs[epoch] = Log() }
  }

  func removeLog(_ epoch: Epoch) async throws(BlobError) {
    let log = shared.content.withLock { $0.logs.removeValue(forKey: epoch) }
    for reader in log?.readers ?? [] { reader.stream.finish() }
  }

  func append(_ blob: [UInt8], to epoch: Epoch, by writer: UInt64, after last: UInt64) async -> AppendAnswer {
    let answer = answer(to: blob, epoch, writer, last)
    if let delay { try? await Task.sleep(for: delay) }
    return answer
  }

  private func answer(to blob: [UInt8], _ epoch: Epoch, _ writer: UInt64, _ last: UInt64) -> AppendAnswer {
    shared.content.withLock { content in
      if let late = content.late {
        content.late = nil
        _ = MemoryBlobs.store(&content, late.blob, late.epoch, late.writer, late.last)
      }
      let step = content.steps.isEmpty ? .succeeds : content.steps.removeFirst()
      switch step {
      case .succeeds:
        return MemoryBlobs.store(&content, blob, epoch, writer, last, answering: ObjectIdentifier(self))
      case .isLost: return .unknown("the answer is lost")
      case .isSilent:
        _ = MemoryBlobs.store(&content, blob, epoch, writer, last)
        return .unknown("the answer is lost")
      case .isLate:
        content.late = (blob, epoch, writer, last)
        return .unknown("the answer is lost")
      case .isUnderWay: return .isUnderWay
      case .isUnanswered: return .unanswered
      case .isFull: return .full("the disk of the engine")
      case .isTrimmed:
        _ = MemoryBlobs.store(&content, blob, epoch, writer, last)
        content.logs[epoch]?.lastOf[writer] = nil
        return .unknown("the answer is lost")
      }
    }
  }

  private static func store(
    _ content: inout Content, _ blob: [UInt8], _ epoch: Epoch, _ writer: UInt64, _ last: UInt64,
    answering caller: ObjectIdentifier? = nil
  ) -> AppendAnswer {
    guard var log = content.logs[epoch] else { return .unanswered }
    let stands = log.lastOf[writer] ?? 0
    guard stands == last else { return .lastIsAt(stands) }
    log.end += 1
    log.lastOf[writer] = log.end
    let stored = StoredBlob(sequence: log.end, time: 1_700_000_000_000 + Int64(log.end), bytes: blob)
    log.blobs.append(stored)
    content.logs[epoch] = log
    let time = log.end % 2 == 0 ? stored.time : nil
    // Who is told everything about his own does not hear of it again.
    for reader in log.readers where time == nil || reader.store != caller { reader.stream.yield(stored) }
    return .stored(at: log.end, time: time)
  }

  func read(_ epoch: Epoch, after sequence: UInt64, byteLimit: Int) async throws(BlobError) -> [StoredBlob] {
    questions.add(1, ordering: .relaxed)
    await willRead.withLock { $0 }()
    let log = shared.content.withLock { $0.logs[epoch] }
    guard let log else { throw .absent }
    return Array(log.blobs.drop { $0.sequence <= sequence }.prefix(7))
  }

  func end(of epoch: Epoch) async throws(BlobError) -> UInt64 {
    let end = shared.content.withLock { $0.logs[epoch]?.end }
    guard let end else { throw .absent }
    return end
  }

  func trim(_ epoch: Epoch, through sequence: UInt64) async throws(BlobError) {
    shared.content.withLock { content in
      content.logs[epoch]?.blobs.removeAll { $0.sequence <= sequence }
      // As an engine does that finds a writer's last blob by looking for it.
      let lasts = content.logs[epoch]?.lastOf.filter { $0.value > sequence } ?? [:]
      content.logs[epoch]?.lastOf = lasts
    }
  }

  /// Forgets the newest blobs of a log with one writer, as an engine does that comes back with an older copy.
  func lose(last count: Int, of epoch: Epoch) {
    shared.content.withLock { content in
      guard var log = content.logs[epoch] else { return }
      log.blobs.removeLast(count)
      log.end -= UInt64(count)
      log.lastOf = log.lastOf.mapValues { min($0, log.end) }
      content.logs[epoch] = log
    }
  }

  func arrivals(in epoch: Epoch) async throws(BlobError) -> AsyncStream<StoredBlob> {
    let (stream, reader) = AsyncStream.makeStream(of: StoredBlob.self)
    let isThere = shared.content.withLock { content in
      if !isDeaf { content.logs[epoch]?.readers.append((ObjectIdentifier(self), reader)) }
      return content.logs[epoch] != nil
    }
    guard isThere else { throw .absent }
    return stream
  }

  func put(_ blob: [UInt8], as part: Int, of run: UInt64, in epoch: Epoch) async throws(BlobError) {
    await willPut.withLock { $0 }()
    guard blob.count <= partLimit else { throw .refused("it is too large") }
    shared.content.withLock { $0.parts[Part(epoch: epoch, run: run, number: part)] = blob }
  }

  func part(_ part: Int, of run: UInt64, in epoch: Epoch) async throws(BlobError) -> [UInt8]? {
    shared.content.withLock { $0.parts[Part(epoch: epoch, run: run, number: part)] }
  }

  func removeRun(_ run: UInt64, in epoch: Epoch) async throws(BlobError) {
    shared.content.withLock { content in
      content.parts = content.parts.filter { $0.key.epoch != epoch || $0.key.run != run }
    }
  }

  func neighbours(of epoch: Epoch) -> any Neighbours { Others(store: self, epoch: epoch) }

  func close() async {
    shared.content.withLock { content in
      for epoch in content.logs.keys {
        for listener in content.logs[epoch]?.listeners ?? [] where listener.store == ObjectIdentifier(self) {
          listener.stream.finish()
        }
        content.logs[epoch]?.listeners.removeAll { $0.store == ObjectIdentifier(self) }
      }
    }
  }

  private struct Others: Neighbours {
    let store: MemoryBlobs
    let epoch: Epoch

    func send(_ message: [UInt8]) {
      let listeners = store.shared.content.withLock { $0.logs[epoch]?.listeners ?? [] }
      for listener in listeners where listener.store != ObjectIdentifier(store) { listener.stream.yield(message) }
    }

    func messages() -> AsyncStream<[UInt8]> {
      let (stream, listener) = AsyncStream.makeStream(of: [UInt8].self)
      store.shared.content.withLock { $0.logs[epoch]?.listeners.append((ObjectIdentifier(store), listener)) }
      return stream
    }
  }
}
