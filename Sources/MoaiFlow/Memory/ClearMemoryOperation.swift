import MoaiCRDT

/// Deletes every persistent entry of a namespace, like ``MemoryProvider/clear(_:)``, at most once under its ID. A retry
/// keeps what has been stored since, and returns the original result.
struct ClearMemoryOperation: LocalOperation {
  struct Cleared: Sendable {
    fileprivate(set) var keys: Set<StateKey> = []
    /// Whether the ID had been used before.
    fileprivate(set) var isRepeat = false
  }

  private let prefix: String
  private let base: Request
  private let id: CommandID
  private var cleared = Cleared()
  private var position: StateKey?
  private var attempt = 0

  var agent: AgentID? { base.author }

  /// - Throws: `.invalid` if the namespace name is not valid.
  init(_ namespace: String, as author: AgentID, via: AgentID?, id: CommandID) throws(SwarmError) {
    try MemoryName.check(namespace)
    prefix = MemoryName.prefix(of: namespace)
    self.id = id
    var request = Request(author: author, via: via, id: id, form: "clear \(namespace)", body: .write([]))
    request.isWorkedOut = true
    base = request
  }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<Cleared>
  {
    switch event {
    case .failed(let error): throw error
    case .applied(let aftermath): if try isOver(after: aftermath.outcome) { return .done(cleared) }
    case .begun, .read, .woken, .timedOut, .abandoned: break
    }
    while true {
      var past = PastValues()
      let request = base.with(writes(in: &swarm.core))
      switch try swarm.admit(request, id.attempt(attempt), request.hash(), &past) {
      case .new(let entry): return .append(entry)
      case .known(let outcome): if try isOver(after: outcome) { return .done(cleared) }
      case .incomplete, .needsPlan: preconditionFailure("a deletion needs neither the past nor a plan")
      }
    }
  }

  /// The next batch of deletions. If no key is left, it deletes an unused marker key, because only an entry records an
  /// ID.
  private func writes(in core: inout SwarmState) -> [WriteRequest] {
    let cursor = Cursor(epoch: core.epoch, revision: core.revision)
    var writes: [WriteRequest] = []
    var next = position
    repeat {
      let page = core.state.page(
        KeyFilter(prefix: prefix), after: next, limit: StatePlanner.keyLimit - writes.count, includingValues: false,
        agents: core.agents, cursor: cursor)
      // The prefix may also match keys that are not memory entries.
      writes += page.keys.filter { MemoryName($0.key) != nil }.map { WriteRequest($0.key, .delete) }
      next = page.next
    } while next != nil && writes.count < StatePlanner.keyLimit
    guard writes.isEmpty, let end = try? StateKey(prefix) else { return writes }
    return [WriteRequest(end, .delete, ifRevision: .revision(0))]
  }

  private mutating func isOver(after outcome: Outcome) throws(SwarmError) -> Bool {
    if attempt == 0 { cleared.isRepeat = outcome.isRepeat }
    if case .refused(let refusal) = outcome.result {
      // An agent may have written the marker key.
      if case .state(let refusal) = refusal, refusal.key == (try? StateKey(prefix)) { return true }
      throw .refused(refusal)
    }
    guard case .state(let state) = outcome.result else { preconditionFailure("a write is answered with its keys") }
    for key in state.keys where key.changed { cleared.keys.insert(key.key) }
    guard state.keys.count == StatePlanner.keyLimit, let last = state.keys.last else { return true }
    (position, attempt) = (last.key, attempt + 1)
    return false
  }
}

extension Swarm {
  /// Deletes every entry of a namespace at most once under its ID, and returns how many. A retry keeps the volatile
  /// entries, which have been stored since, and does not count those that the first call deleted.
  package nonisolated func clearMemory(
    _ namespace: String, as author: AgentID, via: AgentID?, id: CommandID
  ) async throws(SwarmError) -> Int {
    var cleared = try await drive(ClearMemoryOperation(namespace, as: author, via: via, id: id))
    if !cleared.isRepeat { cleared.keys.formUnion(memory.volatile.clear(namespace).map(\.stateKey)) }
    return cleared.keys.count
  }
}
