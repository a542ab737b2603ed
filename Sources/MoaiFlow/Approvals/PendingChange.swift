import MoaiCRDT

/// Writes and checks that wait for a vote or an answer (rule §8.7). It does not depend on the swarm's history.
///
/// The writes stay in their JSON form until they are planned, so that a replay never depends on their parser.
package struct PendingChange: Sendable, Hashable {
  /// The levels of a write's JSON around the values in it.
  private static let depth = ValueLimits.stored.depth + 4

  /// The writes without the bases of documents, followed by the checks.
  private let items: [StateValue]
  /// The written keys. There is at least one.
  let keys: [StateKey]
  /// The author's view of each document whose write had a base.
  private let sights: [StateKey: DocumentSight]
  /// Identifies the change. A person's answer repeats it to show that the diff was displayed.
  private(set) var hash: UInt64 = 0
  /// The size of its binary form.
  private(set) var bytes = 0

  private init(items: [StateValue], keys: [StateKey], sights: [StateKey: DocumentSight]) {
    self.items = items
    self.keys = keys
    self.sights = sights
    var writer = ByteWriter()
    encode(into: &writer)
    hash = writer.bytes.stableHash
    bytes = writer.bytes.count
  }

  /// - Parameter plan: a plan for the job, which has resolved its bases and verified its checks.
  init(_ job: DocumentJob, _ plan: DocumentPlanner.Plan) {
    var writes = job.writes
    var sights: [StateKey: DocumentSight] = [:]
    for (index, write) in job.writes.enumerated() {
      guard var document = write.document, document.base != nil, let sight = plan.sights[write.key] else { continue }
      sights[write.key] = sight
      document.base = nil
      writes[index].change = .document(document)
    }
    self.init(items: (writes + plan.checks).map(\.json), keys: Set(writes.map(\.key)).sorted(), sights: sights)
  }

  /// The change without any content, for a proposal that is decided.
  var erased: PendingChange { PendingChange(items: [], keys: keys, sights: [:]) }

  func job() throws(SwarmError) -> DocumentJob {
    do {
      let requests = try items.map { json throws(WireError) in try WriteRequest(json: json, at: .root) }
      return DocumentJob(writes: requests, command: nil, origin: .approval(sights))
    } catch {
      throw .invalid(field: "", "the stored change cannot be read: \(error)")
    }
  }

  /// The list for `on_approval` or `on_answer`.
  var json: StateValue { .array(items) }
}

extension ProposalSpecification {
  /// A fallback merges plain values, and options would all make the same change.
  var allowsChange: Bool { fallback == nil && options.isEmpty }
}

// MARK: - Binary form

extension PendingChange {
  fileprivate func encode(into writer: inout ByteWriter) {
    writer.list(items) { $0.encode(into: &$1) }
    writer.list(keys) { key, writer in
      writer.string(key.name.string)
      writer.maybe(sights[key]) { sight, writer in
        writer.optionalValue(sight.value)
        writer.optionalValue(sight.certain)
        writer.optionalValue(sight.earlierWrite)
        writer.maybe(sight.scope) { $1.varint($0) }
        writer.bool(sight.isRecreated)
      }
    }
  }

  fileprivate static func decode(from reader: inout ByteReader) throws(DecodingFailure) -> PendingChange {
    let items = try reader.values("change.items", depth: depth)
    var sights: [StateKey: DocumentSight] = [:]
    let keys = try reader.list("change.keys") { reader throws(DecodingFailure) in
      let key = try reader.key("change.key")
      guard try reader.bool("change.sight") else { return key }
      var sight = DocumentSight(value: try reader.optionalValue("sight.value"))
      sight.certain = try reader.optionalValue("sight.certain")
      sight.earlierWrite = try reader.optionalValue("sight.earlier")
      sight.scope = try reader.bool("sight.scope") ? try reader.varint("sight.scope") : nil
      sight.isRecreated = try reader.bool("sight.recreated")
      sights[key] = sight
      return key
    }
    guard !keys.isEmpty, zip(keys, keys.dropFirst()).allSatisfy(<) else {
      throw reader.failure(.malformed("must have at least one key, in ascending order"), "change.keys")
    }
    return PendingChange(items: items, keys: keys, sights: sights)
  }
}

extension ByteWriter {
  mutating func pendingChanges(_ changes: [PendingChange?]) {
    list(changes) { change, writer in writer.maybe(change) { $0.encode(into: &$1) } }
  }
}

extension ByteReader {
  /// Reads a list with at least one change.
  mutating func pendingChanges() throws(DecodingFailure) -> [PendingChange?] {
    let changes = try list("changes") { reader throws(DecodingFailure) in
      try reader.maybe("change", PendingChange.decode)
    }
    guard changes.contains(where: { $0 != nil }) else { throw failure(.malformed("must have a change"), "changes") }
    return changes
  }
}
