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

  /// A response of `wait`, `catch_up` or `state_changes` whose handle the agent has not passed yet.
  struct Delivery: Equatable {
    let tool: String
    let handle: String
    /// The version that the agent has if this response and the earlier ones arrived.
    var revision: Revision
  }

  struct Record {
    /// The version that the agent has certainly received.
    var known: Revision?
    /// Oldest first, with at most one for each tool. Each continues the one before it.
    var unconfirmed: [Delivery] = []
    /// Its last writes whose responses had a complete diff.
    var writes: [Revision] = []
    /// Its last writes in a list of `writes`, whose responses have no diff.
    var listedWrites: [Revision] = []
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
  private static let listedWriteLimit = 32

  private let records = Mutex(GenerationalCache<Reader, Record>(generationCost: KnownVersions.generationLimit))
  /// The keys that each response has left unconfirmed.
  private let responses = Mutex(GenerationalCache<Receipt, [StateKey]>(generationCost: KnownVersions.generationLimit))

  subscript(reader: Reader) -> Record { records.withLock { $0[reader] ?? Record() } }

  func note(_ revision: Revision, knownTo reader: Reader, isWrite: Bool = false) {
    update(reader) { record in
      record.known = max(record.known ?? 0, revision)
      record.unconfirmed.removeAll { $0.revision <= revision }
      if isWrite { record.writes = record.writes.suffix(KnownVersions.writeLimit - 1) + [revision] }
    }
  }

  func noteListedWrite(at revision: Revision, by reader: Reader) {
    update(reader) { $0.listedWrites = $0.listedWrites.suffix(KnownVersions.listedWriteLimit - 1) + [revision] }
  }

  func noteDiff(from start: Revision, to end: Revision, isFromWholeValue: Bool, sentTo reader: Reader) {
    update(reader) { $0.lastDiff = (start, end, isFromWholeValue) }
  }

  /// Notes a write's diff that continued an unconfirmed response.
  func extend(_ delivery: Delivery, to revision: Revision, for reader: Reader) {
    update(reader) { record in
      guard record.unconfirmed.last == delivery else { return }
      record.unconfirmed[record.unconfirmed.count - 1].revision = max(revision, delivery.revision)
    }
  }

  /// Notes a version that counts as known once the agent passes the handle. Until then, a retry must get it again.
  ///
  /// - Parameter earlier: the unconfirmed responses that this one continues.
  func note(_ delivery: Delivery, after earlier: [Delivery], sentTo reader: Reader) {
    update(reader) { record in
      record.unconfirmed = (earlier + [delivery]).filter { [known = record.known] in $0.revision > known ?? 0 }
    }
    let receipt = Receipt(conversation: reader.conversation, handle: delivery.handle)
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
      update(reader) { record in
        guard let index = record.unconfirmed.lastIndex(where: { $0.handle == handle }) else { return }
        let revision = record.unconfirmed.remove(at: index).revision
        if index == 0 { record.known = revision } else { record.unconfirmed[index - 1].revision = revision }
      }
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
