import HeapModule
import MoaiFlow

/// Reads the records of one checkpoint in their order, from all its runs at once. Of each run one part is in memory, of the first, which
/// holds most, also the next.
struct RecordPass: Sendable {
  private struct Reader: Sendable {
    let run: SwarmRecord.Run
    /// The next part.
    var part = 0
    /// Those of the part before.
    var changes: [RecordChange] = []
    /// The next one.
    var index = 0
  }

  /// The next change of a run. Of two that name one position the newer run's comes first, and counts.
  private struct Front: Comparable, Sendable {
    let position: CheckpointRecord.Position
    let run: Int

    static func < (left: Front, right: Front) -> Bool {
      left.position == right.position ? left.run > right.run : left.position.precedes(right.position)
    }
  }

  /// A page ends with the part that takes it past this size.
  private static let pageBytes = 1 << 20

  /// The newest run last.
  private var readers: [Reader]
  /// Of each run that has more. There may be hundreds.
  private var fronts = Heap<Front>()
  private var hasBegun = false
  /// The first run's next part, on its way while the one before is being taken.
  private var ahead: Task<Result<PartSource.Part, JournalError>, Never>?
  private let source: PartSource

  init(_ checkpoint: SwarmRecord.Checkpoint, of swarm: SwarmName, _ epoch: Epoch, in store: any BlobStore) {
    readers = checkpoint.runs.map { Reader(run: $0) }
    source = PartSource(store: store, swarm: swarm, epoch: epoch, revision: checkpoint.header.revision)
  }

  /// The next changes that count, at most `limit`; removals are left out.
  mutating func next(_ limit: Int, after: CheckpointRecord.Position? = nil) async throws(JournalError)
    -> [CheckpointRecord]
  {
    if !hasBegun {
      hasBegun = true
      for run in readers.indices { try await goOn(in: run) }
    }
    let limit = max(1, limit)
    var records: [CheckpointRecord] = []
    var bytes = 0
    while records.count < limit, bytes < Self.pageBytes, let first = fronts.popMin() {
      // What older runs say of the same record counts no more.
      while let other = fronts.min, other.position == first.position {
        fronts.removeMin()
        readers[other.run].index += 1
        try await goOn(in: other.run)
      }
      let start = records.count
      take(from: first.run, until: fronts.min?.position, after: after, limit: limit, into: &records)
      bytes += records[start...].reduce(0) { $0 + $1.bytes.count }
      try await goOn(in: first.run)
    }
    return records
  }

  /// Takes the run's next change, and those behind it that come before every other run's.
  private mutating func take(
    from run: Int, until other: CheckpointRecord.Position?, after: CheckpointRecord.Position?, limit: Int,
    into records: inout [CheckpointRecord]
  ) {
    let changes = readers[run].changes
    var index = readers[run].index
    repeat {
      let (position, bytes) = (changes[index].position, changes[index].bytes)
      index += 1
      if let bytes, after?.precedes(position) ?? true {
        records.append(CheckpointRecord(position: position, bytes: bytes))
      }
    } while index < changes.count && records.count < limit && (other.map(changes[index].position.precedes) ?? true)
    readers[run].index = index
  }

  private mutating func goOn(in run: Int) async throws(JournalError) {
    if readers[run].index == readers[run].changes.count { try await fill(run) }
    guard readers[run].index < readers[run].changes.count else { return }
    fronts.insert(Front(position: readers[run].changes[readers[run].index].position, run: run))
  }

  private mutating func fill(_ index: Int) async throws(JournalError) {
    (readers[index].changes, readers[index].index) = ([], 0)
    while readers[index].changes.isEmpty, readers[index].part < readers[index].run.parts {
      let run = readers[index].run
      let part: PartSource.Part
      if index == 0, let ahead, case .success(let loaded) = await ahead.value {
        part = loaded
      } else {
        part = try await source.part(from: readers[index].part, of: run)
      }
      readers[index].changes = part.changes
      readers[index].part = part.next
      guard index == 0 else { continue }
      ahead = nil
      guard part.next < run.parts else { continue }
      ahead = Task { [source] in
        do throws(JournalError) { return .success(try await source.part(from: part.next, of: run)) } catch {
          return .failure(error)
        }
      }
    }
  }
}

/// Where a checkpoint's parts are.
private struct PartSource: Sendable {
  let store: any BlobStore
  let swarm: SwarmName
  let epoch: Epoch
  let revision: Revision

  struct Part: Sendable {
    let changes: [RecordChange]
    /// The number of the piece that follows it.
    let next: Int
  }

  /// Reads the part that starts with a piece.
  func part(from first: Int, of run: SwarmRecord.Run) async throws(JournalError) -> Part {
    var bytes: [UInt8] = []
    var next = first
    while next < run.parts {
      let piece: [UInt8]?
      do { piece = try await store.part(next, of: run.id, in: epoch) } catch { throw JournalError(error, swarm) }
      guard let piece else { throw .invalid("the checkpoint at revision \(revision) is no longer kept") }
      next += 1
      let continued = RecordRun.content(ofContinued: piece)
      bytes += continued ?? piece
      if continued == nil { break }
    }
    do { return Part(changes: try RecordRun.changes(in: bytes), next: next) } catch {
      throw .damaged("a part of the checkpoint at revision \(revision) is damaged: \(error)")
    }
  }
}
