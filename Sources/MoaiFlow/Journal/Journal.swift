/// The position of an entry in a swarm's journal: strictly increasing, from 1. 0 is the empty journal.
public typealias Revision = Int64

/// Everything durable of one swarm: its log, and the checkpoints that spare whoever opens it most of the log.
///
/// A journal stores bytes and knows nothing of what they mean; ``Swarm`` writes entries into it and applies them in
/// the order of their revisions. Everything durable in a swarm went through ``EntryLog/append(_:)``.
///
/// An engine conforms by passing `JournalContract` in `MoaiFlowTesting`; what the methods promise is checked there.
public protocol Journal: EntryLog, CheckpointStore {
  /// Makes the kept checkpoint at `floor` the horizon: earlier checkpoints and all entries up to `floor` go.
  ///
  /// The step itself is atomic, durable and short. What it leaves behind is deleted bit by bit, so that appends go on, and
  /// is never visible; this call returns when that is done, or soon after its task is cancelled. A crash, or a
  /// cancellation, in between leaves rows that the next opening or the next call removes. With the horizon's own revision
  /// it only does that.
  ///
  /// - Throws: `.invalid` if no checkpoint is kept at `floor`.
  func trim(to floor: Revision) async throws(JournalError)
}

extension Journal {
  /// Puts `payload` in the place of a damaged or missing entry; an intact one is refused.
  public func skip(_ revision: Revision, replacement payload: [UInt8]) async throws(JournalError) {
    try await skip(revision, replacement: payload, evenIfIntact: false)
  }
}

/// An entry that cannot be trusted, as far as it is there.
public struct DamagedEntry: Sendable, Hashable {
  public let revision: Revision
  /// What is stored; nil if nothing is.
  public let appendedAt: Int64?
  public let payload: [UInt8]?
  /// How it was noticed.
  public let problem: String

  public init(revision: Revision, appendedAt: Int64?, payload: [UInt8]?, problem: String) {
    self.revision = revision
    self.appendedAt = appendedAt
    self.payload = payload
    self.problem = problem
  }
}

/// What ``EntryLog/append(_:)`` made durable: entries `firstRevision ..< firstRevision + count`.
public struct Appended: Sendable, Hashable {
  public let firstRevision: Revision
  public let count: Int
  /// The engine's time at the append, in milliseconds since 1970. One time for the whole batch. It may go back
  /// between batches when the machine's clock does; the core's journal time does not.
  public let appendedAt: Int64

  public init(firstRevision: Revision, count: Int, appendedAt: Int64) {
    self.firstRevision = firstRevision
    self.count = count
    self.appendedAt = appendedAt
  }
}

/// One entry as the journal keeps it.
public struct JournalEntry: Sendable, Hashable {
  public let revision: Revision
  /// Milliseconds since 1970, by the engine's clock.
  public let appendedAt: Int64
  public let payload: [UInt8]

  public init(revision: Revision, appendedAt: Int64, payload: [UInt8]) {
    self.revision = revision
    self.appendedAt = appendedAt
    self.payload = payload
  }
}
