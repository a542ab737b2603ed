import MoaiCRDT

/// The writes of a request with documents or schemas, or of the kept request that a settlement repeats.
struct DocumentJob: Sendable {
  let writes: [WriteRequest]
  /// The completion or leased write that carries the writes, if any.
  let command: TaskCommand?
  /// In a settlement, the kept write that it ends.
  var settles: Revision?
  /// In a settlement, what the first author had seen.
  var sights: [StateKey: DocumentSight] = [:]
  /// In a settlement, the side that wins each conflict that was shown. Any other conflict refuses it again.
  var choices: [MergeConflict: MergeConflict.Side] = [:]
  /// Set if the only write is the edit of a copy. ``sights`` then has the value that the edit began with.
  var copyEdit: CopyEditStamp?
  /// The revision at which the key had the value that a copy's run of typing began with, if that is known.
  var runBase: Revision?
  /// The kept write that a conflict of this job replaces, because the job includes it.
  var supersedes: Revision?
  /// Whether a conflict ends the job without an entry, so that its caller can try smaller parts.
  var isTentative = false

  /// The keys whose writers take turns, in the order in which they wait: the documents, or all keys if there are none.
  var keys: [StateKey] {
    let documents = writes.filter { $0.document != nil }
    return Set((documents.isEmpty ? writes : documents).map(\.key)).sorted()
  }
  var lease: LeaseToken? { command?.token }

  func body(with writes: [WriteRequest]) -> Request.Body { command.map { .task($0, writes: writes) } ?? .write(writes) }

  /// Where a write is in the request, for errors.
  func field(of index: Int) -> String {
    if case .complete = command { "/writes/\(index)" } else { writes.count == 1 ? "" : "/writes/\(index)" }
  }

  /// - Parameter valueBytes: the size limit of each value in the writes.
  func check(valueBytes: Int) throws(SwarmError) {
    guard writes.count <= StatePlanner.keyLimit else {
      throw .invalid(field: "/writes", "one request can have at most \(StatePlanner.keyLimit) writes; split it")
    }
    let counts = Dictionary(writes.map { ($0.key, 1) }, uniquingKeysWith: +)
    for (index, write) in writes.enumerated() {
      guard let document = write.document else { continue }
      guard counts[write.key] == 1 else {
        throw .invalid(
          field: "\(field(of: index))/state_key",
          "a key that is written as a document can have only one write in a request; combine them as edits")
      }
      guard write.type == nil || write.type == .map || write.type == .register else {
        throw .invalid(field: "\(field(of: index))/crdt_type", "a document must be a map or a register")
      }
      try document.check(field: field(of: index), valueBytes: valueBytes)
    }
  }

  /// A single edit with a wrong path or text has nothing that a settlement could save.
  func isWorthKeeping(after conflicts: [MergeConflict]) -> Bool {
    guard writes.allSatisfy({ $0.document?.isKept ?? true }) else { return false }
    // Settling it could count a sum twice.
    guard !conflicts.contains(where: { $0.reason == .reusedBase }) else { return false }
    guard writes.count == 1, case .edits(let edits)? = writes[0].document?.content else { return true }
    return edits.count > conflicts.count || !conflicts.allSatisfy(\.isMistake)
  }
}

extension DocumentJob {
  init(_ request: Request) {
    let command: TaskCommand? = if case .task(let command, _) = request.body { command } else { nil }
    self.init(writes: request.immediateWrites, command: command)
  }
}

extension Request {
  /// The writes that the request's own entry makes.
  fileprivate var immediateWrites: [WriteRequest] {
    switch body {
    case .write(let writes), .task(_, let writes): writes
    default: []
    }
  }

  var hasDocuments: Bool { immediateWrites.contains { $0.document != nil } }
}
