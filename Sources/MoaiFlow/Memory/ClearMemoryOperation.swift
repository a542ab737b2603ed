import MoaiCRDT

/// Deletes every persistent entry of a namespace as ``MemoryProvider/clear(_:)`` does, and once under its id: repeated, it leaves
/// what others have stored since, and returns what it returned.
struct ClearMemoryOperation: LocalOperation {
  struct Cleared: Sendable {
    fileprivate(set) var keys: Set<StateKey> = []
    /// Whether that was done before, under the same id.
    fileprivate(set) var isRepeat = false
  }

  private let prefix: String
  private let base: Request
  private let id: CommandID
  private var cleared = Cleared()
  private var position: StateKey?
  private var attempt = 0

  var agent: AgentID? { base.author }

  /// - Throws: `.invalid` for a name that no namespace can have.
  init(_ namespace: String, as author: AgentID, via: AgentID?, id: CommandID) throws(SwarmError) {
    try MemoryName.check(namespace)
    prefix = MemoryName.prefix(of: namespace)
    self.id = id
    var request = Request(author: author, via: via, id: id, form: "clear \(namespace)", body: .write([]))
    request.isWorkedOut = true
    base = request
  }

  mutating func step(_ news: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<Cleared>
  {
    switch news {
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
      case .incomplete: preconditionFailure("a deletion needs no past")
      }
    }
  }

  /// Nothing is remembered without an entry, so the end is one, too: it deletes a key that no entry of the memory has.
  private func writes(in core: inout SwarmState) -> [WriteRequest] {
    let cursor = Cursor(epoch: core.epoch, revision: core.revision)
    var writes: [WriteRequest] = []
    var next = position
    repeat {
      let page = core.state.page(
        KeyFilter(prefix: prefix), after: next, limit: StatePlanner.keyLimit - writes.count, includingValues: false,
        agents: core.agents, cursor: cursor)
      // Other keys may lie between.
      writes += page.keys.filter { MemoryName($0.key) != nil }.map { WriteRequest($0.key, .delete) }
      next = page.next
    } while next != nil && writes.count < StatePlanner.keyLimit
    guard writes.isEmpty, let end = try? StateKey(prefix) else { return writes }
    return [WriteRequest(end, .delete, ifRevision: .revision(0))]
  }

  private mutating func isOver(after outcome: Outcome) throws(SwarmError) -> Bool {
    if attempt == 0 { cleared.isRepeat = outcome.isRepeat }
    if case .refused(let refusal) = outcome.result {
      // Somebody may have written the key that marks the end.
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
  /// Deletes every entry of a namespace, once under its id; returns how many. A repeat leaves the volatile ones, which others have stored since,
  /// and does not count those that went the first time.
  package nonisolated func clearMemory(
    _ namespace: String, as author: AgentID, via: AgentID?, id: CommandID
  ) async throws(SwarmError) -> Int {
    var cleared = try await drive(ClearMemoryOperation(namespace, as: author, via: via, id: id))
    if !cleared.isRepeat { cleared.keys.formUnion(memory.volatile.clear(namespace).map(\.stateKey)) }
    return cleared.keys.count
  }
}
