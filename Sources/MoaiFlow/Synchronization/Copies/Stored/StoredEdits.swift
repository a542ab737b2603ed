import MoaiCRDT

/// Consecutive edits of a stored copy that the swarm has refused, or whose outcome it no longer knows.
public struct RefusedEdit: Sendable, Hashable, Identifiable {
  public let id: UInt64
  /// After a merge conflict, it has the ID with which you can settle the edit while the swarm keeps it.
  public let reason: Refusal
  /// The steps of a document's edits.
  public let patch: [DocumentChange]
  /// The operations of any other kind of copy.
  public let operations: [StateOperation]
}

extension RefusedEdit {
  /// - Parameter edits: the first one must have its start.
  init?(_ edits: [CopyValue.Edit], reason: Refusal) {
    guard let first = edits.first else { return nil }
    let starts = edits.indices.filter { edits[$0].start != nil }
    let patch = zip(starts, starts.dropFirst() + [edits.count]).flatMap { first, end in
      let start = edits[first].start?.value
      return DocumentPatch.steps(from: start, to: edits[first..<end].flatMap(\.steps).replayed(on: start))
    }
    self.init(id: first.number, reason: reason, patch: patch, operations: edits.flatMap(\.operations))
  }
}

/// The part of a copy's state that only a copy with a store has (`docs/internals/CopyProtocol.md`, "Stores").
struct StoredEdits: Sendable {
  /// The ID of one opening of the store.
  struct Opening: Sendable, Hashable {
    let id: ReplicaID
    let lastEdit: UInt64
  }

  /// The earlier openings that still have pending edits, oldest first.
  var openings: [Opening] = []
  /// The revision of the last update under the current ID.
  var heard: Revision = 0
  /// Oldest first.
  var refused: [RefusedEdit] = []
  /// The last edit that the store has.
  var lastSaved: UInt64 = 0
  var failure: SwarmError?

  /// Limits an update to the edits of the current ID. The swarm may know more of them than a restored store does.
  func limiting(_ update: CopyUpdate, oldestPending: UInt64) -> CopyUpdate {
    guard let last = openings.first?.lastEdit else { return update }
    var update = update
    update.decided = update.decided.map { min($0, last) }
    for index in update.parts.indices {
      update.parts[index].decided = update.parts[index].decided.map { min($0, last) }
    }
    guard let rejection = update.rejection, rejection.last >= oldestPending else { return update }
    if update.earlierRejection ?? 0 > heard, oldestPending < rejection.first {
      update.rejection = CopyRejection(first: 1, last: rejection.last, refusal: .copy(.forgotten))
    }
    return update
  }
}
