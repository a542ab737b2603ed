package import MoaiCRDT

/// What the journal's keeper asks: about the journal itself, not about what agents share.
package enum JournalCommand: Sendable, Hashable {
  /// Moves the horizon to `to`: what lies before it can no longer be asked for (rule §4.3). Author: `journal`.
  case trim(to: Revision)
  /// Lets journal time pass, so that what is due happens although nobody writes. Author: `journal`.
  case tick
  /// Stands where an entry was that could not be read. It changes nothing. Author: `operator`.
  case skip(SkippedEntry)
  /// All hubs were away since the entry `after`, and nobody could renew a lease: running leases end as much later
  /// (rule §9.5). Author: `journal`.
  case resumed(after: Revision)
}

/// What an operator has given up.
package struct SkippedEntry: Sendable, Hashable {
  /// Bytes of a reason at most.
  package static let reasonLimit = 1_024

  /// A hash of the bytes that stood there; nil: there were none.
  package let hash: UInt64?
  /// Why it was skipped, for whoever reads the log later.
  package let reason: UTF8String

  /// `reason`: cut to ``reasonLimit`` bytes.
  package init(hash: UInt64?, reason: String) {
    self.hash = hash
    var cut = reason
    while cut.utf8.count > SkippedEntry.reasonLimit { cut.removeLast() }
    self.reason = UTF8String(cut)
  }
}

/// How far back the journal can be asked, as its entries say (decision 0005).
struct Horizon: Sendable, Equatable {
  /// Bases and questions before this revision are refused.
  private(set) var revision: Revision = 0
  /// The entry that moved it there; 0: none did.
  private(set) var movedAt: Revision = 0

  /// Applies the entry at `entry`; the horizon never goes back.
  mutating func move(to revision: Revision, by entry: Revision) throws(JournalRefusal) {
    guard revision < entry else { throw .notThere(revision, head: entry - 1) }
    guard revision > self.revision else { return }
    self.revision = revision
    movedAt = entry
  }
}

extension Horizon: CheckpointedTable {
  static let numbers: [UInt8] = []
  static let name = "horizon"

  /// It has no records, and stands in every header.
  var recordCount: Int { 1 }

  func writeHeader(into writer: inout ByteWriter) {
    writer.varint(UInt64(revision))
    writer.varint(UInt64(movedAt))
  }

  mutating func readHeader(from reader: inout ByteReader) throws(DecodingFailure) {
    revision = try reader.revision("checkpoint.horizon")
    movedAt = try reader.revision("checkpoint.horizon_moved_at")
    guard revision <= movedAt else {
      throw reader.failure(.malformed("the horizon is later than the entry that moved it"), "checkpoint.horizon")
    }
  }

  func save(into checkpoint: inout CheckpointDraft) {}
  func restore(_ changes: Void) {}
  func markAllChanged() {}
  func load(_ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading) {}
}

// MARK: - Binary form

extension JournalCommand {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .trim(let revision):
      writer.byte(1)
      writer.varint(UInt64(revision))
    case .tick: writer.byte(2)
    case .skip(let skipped):
      writer.byte(3)
      writer.bool(skipped.hash != nil)
      if let hash = skipped.hash { writer.fixed64(hash) }
      writer.string(skipped.reason.string)
    case .resumed(let after):
      writer.byte(4)
      writer.varint(UInt64(after))
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("journal") {
    case 1: self = .trim(to: try reader.revision("journal.trim"))
    case 2: self = .tick
    case 3:
      let hash = try reader.bool("skip.hash") ? try reader.fixed64("skip.hash") : nil
      self = .skip(
        SkippedEntry(hash: hash, reason: try reader.string("skip.reason", limit: SkippedEntry.reasonLimit)))
    case 4: self = .resumed(after: try reader.revision("journal.resumed"))
    case let tag: throw reader.failure(.malformed("\(tag) is not a journal command"), "journal")
    }
  }
}
