import MoaiCRDT

/// Writes that the swarm must merge or validate before they become an entry.
struct DocumentJob: Sendable {
  /// Where the writes come from.
  enum Origin: Sendable {
    case request
    case settlement(Settling)
    /// The only write is the edit of a copy.
    case copyEdit(CopyWrite)
    /// A proposal or a question is about to store the writes. They are in this field of its request.
    case submission(field: String)
    /// The writes have waited for an approval. They come with what their author had seen.
    case approval([StateKey: DocumentSight])
  }

  struct Settling: Sendable {
    /// The kept write that the settlement ends.
    let id: Revision
    /// The later kept edits that it ends too.
    var followerIDs: [Revision] = []
    /// Those edits, unless they are discarded.
    var followers: [FollowerSettlement] = []
    /// What the first author had seen.
    var sights: [StateKey: DocumentSight] = [:]
    /// The side that wins each conflict that was shown. Any other conflict refuses the write again.
    var choices: [MergeConflict: MergeConflict.Side] = [:]
    /// The conflicts whose guesses were shown and accepted, by ``MergeConflict/guessWithoutPosition``.
    var acceptedGuesses: Set<MergeConflict> = []
  }

  /// The writes and checks, in the order of the request.
  let requests: [WriteRequest]
  let writes: [WriteRequest]
  /// The completion or leased write that carries the writes, if any.
  let command: TaskCommand?
  var origin: Origin
  /// By key, the paths of the checks.
  let checkedPaths: [StateKey: [DocumentPath]]
  /// The position of each write in ``requests``.
  private let positions: [Int]

  /// Whether the entry also adds tasks or finishes a step.
  let hasEffects: Bool

  init(writes requests: [WriteRequest], command: TaskCommand?, origin: Origin, hasEffects: Bool = false) {
    self.hasEffects = hasEffects
    self.requests = requests
    self.command = command
    self.origin = origin
    positions = requests.indices.filter { requests[$0].check == nil }
    writes = positions.map { requests[$0] }
    checkedPaths = requests.reduce(into: [:]) { paths, request in
      if let check = request.check { paths[request.key, default: []].append(check.path) }
    }
  }

  /// What the author had seen of a key, if the job has that in place of a base.
  func sight(of key: StateKey) -> DocumentSight? {
    switch origin {
    case .request, .submission: nil
    case .approval(let sights): sights[key]
    case .settlement(let settling): settling.sights[key]
    case .copyEdit(let run): run.sight
    }
  }

  var choices: [MergeConflict: MergeConflict.Side] {
    if case .settlement(let settling) = origin { settling.choices } else { [:] }
  }

  var followers: [FollowerSettlement] { if case .settlement(let settling) = origin { settling.followers } else { [] } }

  /// The terms that the origin gives the job's entry.
  var terms: WriteTerms {
    switch origin {
    case .request, .submission, .approval: WriteTerms()
    case .settlement(let settling): WriteTerms(settles: settling.id, followers: settling.followerIDs)
    case .copyEdit(let run): WriteTerms(copyEdit: run.stamp)
    }
  }

  /// The stamp for an entry that refuses the job. Nil unless the job is a copy's edit.
  func stamp(ifRefusedFor cause: Ghost.Cause, stored: @autoclosure () -> StateValue? = nil) -> CopyEditStamp? {
    guard case .copyEdit(let run) = origin else { return nil }
    var stamp = run.stamp
    stamp.ghosts = run.dependence.update(ifRefusedFor: cause, stored: stored())
    return stamp
  }

  private var sizeBound: Int? { if case .copyEdit(let run) = origin { run.sizeBound } else { nil } }

  /// The bytes of one of the job's writes, for ``MergeLane``. A copy's edit needs no walk over its value.
  func size(of write: DocumentWrite) -> Int { sizeBound ?? write.size }

  /// The parts of a copy's edit that may depend on a refused one.
  var guessedParts: [DocumentPath] { if case .copyEdit(let run) = origin { run.dependence.guesses } else { [] } }

  /// The kept write that a conflict of this job replaces.
  var supersedes: Revision? { if case .copyEdit(let run) = origin { run.supersedes } else { terms.settles } }

  /// Whether a conflict becomes an entry. Several edits of a copy are instead tried again in smaller parts.
  var recordsConflicts: Bool {
    switch origin {
    case .request, .settlement: true
    case .submission, .approval: false
    case .copyEdit(let run): run.stamp.count == 1 || run.sight.run != nil
    }
  }

  /// Whether the job can be planned against writes that are only queued.
  var canFollowQueuedWrites: Bool {
    switch origin {
    case .request, .copyEdit: requests.needsSnapshots
    case .settlement, .submission, .approval: false
    }
  }

  /// The keys whose writers take turns, in the order in which they wait: the documents and the checked keys, or all
  /// keys if there are none.
  var keys: [StateKey] {
    let planned = requests.filter { $0.document != nil || $0.check != nil }
    return Set((planned.isEmpty ? writes : planned).map(\.key)).sorted()
  }
  var lease: LeaseToken? { command?.token }

  func body(with writes: [WriteRequest]) -> Request.Body { command.map { .task($0, writes: writes) } ?? .write(writes) }

  /// Where a write is in the request, for errors.
  func field(of index: Int) -> String {
    if case .complete = command { return "\(listField)/\(positions[index])" }
    return requests.count == 1 && !hasEffects && listField == "/writes" ? "" : "\(listField)/\(positions[index])"
  }

  private var listField: String { if case .submission(let field) = origin { field } else { "/writes" } }

  /// Whether the write is a whole value without a base, for a key that is checked as a whole.
  func replacesCheckedValue(_ write: WriteRequest) -> Bool {
    guard case .value? = write.document?.content, write.document?.base == nil else { return false }
    return checkedPaths[write.key]?.contains(.root) == true
  }

  /// - Parameter valueBytes: the size limit of each value in the writes.
  func check(valueBytes: Int) throws(SwarmError) {
    guard requests.count <= StatePlanner.keyLimit else {
      let items = checkedPaths.isEmpty ? "writes" : "writes and checks"
      throw .invalid(field: listField, "one request can have at most \(StatePlanner.keyLimit) \(items); split it")
    }
    let isCompletion = if case .complete? = command { true } else { false }
    guard !writes.isEmpty || checkedPaths.isEmpty || isCompletion || hasEffects else {
      throw .invalid(field: listField, "must have at least one write beside the checks")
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
      if sizeBound ?? .max <= valueBytes { continue }
      try document.check(field: field(of: index), valueBytes: valueBytes)
    }
  }

  /// A single edit with a wrong path or text has nothing that a settlement could save.
  func isWorthKeeping(after conflicts: [MergeConflict]) -> Bool {
    guard writes.allSatisfy({ $0.document?.isKept ?? true }) else { return false }
    // A settlement would apply the writes without their checks and effects.
    guard checkedPaths.isEmpty, !hasEffects else { return false }
    // Settling it could count a sum twice.
    guard !conflicts.contains(where: { $0.reason == .reusedBase }) else { return false }
    guard writes.count == 1, case .edits(let edits)? = writes[0].document?.content else { return true }
    return edits.count > conflicts.count || !conflicts.allSatisfy(\.isMistake)
  }
}

extension DocumentJob {
  init(_ request: Request) {
    let command: TaskCommand? = if case .task(let command, _) = request.body { command } else { nil }
    let writes = request.immediateWrites
    let origin: Origin = if case .copyEdit(let edit)? = writes.first?.change { .copyEdit(edit) } else { .request }
    self.init(writes: writes, command: command, origin: origin, hasEffects: request.effects != nil)
  }
}

extension Request {
  /// The writes that the request's own entry makes.
  var immediateWrites: [WriteRequest] {
    switch body {
    case .write(let writes), .task(_, let writes): writes
    default: []
    }
  }

  var needsSnapshots: Bool { immediateWrites.needsSnapshots || question != nil }
}
