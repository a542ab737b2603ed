import MoaiCRDT

/// Plans a request and prepares its rehearsal. The result is nil if the request needs no entry.
struct RehearsalOperation: LocalOperation {
  private let request: Request
  private let id: CommandID
  private let hash: UInt64
  private var past = PastValues()

  init(_ request: Request, id: CommandID, hash: UInt64) {
    self.request = request
    self.id = id
    self.hash = hash
  }

  var agent: AgentID? { request.author }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<
    WriteRehearsal?
  > {
    switch try swarm.admit(request, id, hash, &past) {
    case .known, .needsPlan: .done(nil)
    case .new(let entry): .done(WriteRehearsal(entry, in: swarm.core))
    case .incomplete: .read
    }
  }

  mutating func read(_ journal: ReplayableJournal) async throws(SwarmError) { try await past.read(journal) }
}
