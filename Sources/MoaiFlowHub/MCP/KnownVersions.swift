import MoaiCRDT
import MoaiFlow
import Synchronization

/// The last version of each document that this hub has shown in a conversation in full, directly or through diffs.
///
/// A diff starts there. Losing a record only costs a longer diff, or one without a `diff_base`.
final class KnownVersions: Sendable {
  /// A series of responses that all reached one model. A new session, a cancellation or a failed call starts another.
  struct Conversation: Hashable {
    let epoch: Epoch
    let agent: AgentID
    /// Nil for a client without a session, which can miss a response unnoticed.
    let id: CommandID?
  }

  struct Reader: Hashable {
    let conversation: Conversation
    let key: StateKey
  }

  struct Record {
    /// The version that the agent has certainly received.
    var known: Revision?
    /// The version that it has if its last `wait`, `catch_up` or `state_changes` arrived, and that response's handle.
    var unconfirmed: (revision: Revision, handle: String)?
    /// Its last writes whose responses had a complete diff.
    var writes: [Revision] = []
    /// The diff of its last write. A retry of that write must get it again.
    var lastDiff: (start: Revision, end: Revision, isFromWholeValue: Bool)?
  }

  private struct Receipt: Hashable {
    let conversation: Conversation
    let handle: String
  }

  /// The entries in each generation of a cache.
  private static let generationLimit = 16_384
  private static let writeLimit = 4

  private let records = Mutex(GenerationalCache<Reader, Record>(generationCost: KnownVersions.generationLimit))
  /// The keys that each response has left unconfirmed.
  private let responses = Mutex(GenerationalCache<Receipt, [StateKey]>(generationCost: KnownVersions.generationLimit))

  subscript(reader: Reader) -> Record { records.withLock { $0[reader] ?? Record() } }

  func note(_ revision: Revision, knownTo reader: Reader, isWrite: Bool = false) {
    update(reader) { record in
      record.known = max(record.known ?? 0, revision)
      if record.unconfirmed?.revision ?? 0 <= revision { record.unconfirmed = nil }
      if isWrite { record.writes = record.writes.suffix(KnownVersions.writeLimit - 1) + [revision] }
    }
  }

  func noteDiff(from start: Revision, to end: Revision, isFromWholeValue: Bool, sentTo reader: Reader) {
    update(reader) { $0.lastDiff = (start, end, isFromWholeValue) }
  }

  /// Notes a version that counts as known once the agent passes the handle. Until then, a retry must get it again.
  func note(_ revision: Revision, sentTo reader: Reader, under handle: String) {
    update(reader) { $0.unconfirmed = (revision, handle) }
    let receipt = Receipt(conversation: reader.conversation, handle: handle)
    responses.withLock { responses in
      let keys = responses[receipt] ?? []
      if !keys.contains(reader.key) { responses.store(keys + [reader.key], for: receipt) }
    }
  }

  /// Notes that the response with this handle has arrived.
  func confirm(_ handle: String, in conversation: Conversation) {
    let receipt = Receipt(conversation: conversation, handle: handle)
    let keys = responses.withLock { $0.removeValue(forKey: receipt) ?? [] }
    for reader in keys.map({ Reader(conversation: conversation, key: $0) }) {
      if let sent = self[reader].unconfirmed, sent.handle == handle { note(sent.revision, knownTo: reader) }
    }
  }

  private func update(_ reader: Reader, _ change: (inout Record) -> Void) {
    records.withLock { records in
      var record = records[reader] ?? Record()
      change(&record)
      records.store(record, for: reader)
    }
  }
}
