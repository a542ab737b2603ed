import MoaiCRDT
import MoaiFlowTesting
import Synchronization
import Testing

@testable import MoaiFlow

/// Each write of a replica folder arrives once, or is reported with its content.
@Suite(.patience) struct ReplicaUploadTests {
  let bench: SwarmBench
  let swarm: Swarm

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
  }

  /// Alice's replica with one increment of `c` for each amount.
  private func counting(_ amounts: [Int64], after earlier: ScriptedReplica? = nil) throws -> ScriptedReplica {
    var replica = try earlier ?? ScriptedReplica("alice")
    for amount in amounts { try replica.write("c", .increment(amount)) }
    return replica
  }

  private func ones(_ count: Int) -> [Int64] { Array(repeating: 1, count: count) }

  @Test("§5.6 a replica that never met the swarm sends its writes in order, and a second run sends nothing")
  func firstAndSecondRun() async throws {
    var alice = try counting(ones(600))
    try alice.write("s", .add("x"), .add("y"))
    try alice.write("s", .remove("x"))
    let first = try await alice.upload(to: swarm)
    #expect(first.sent == 602 && first.isClean && first.replica == alice.id)
    let revision = try await swarm.status().revision
    let second = try await alice.upload(to: swarm)
    #expect(second.sent == 0 && second.isClean)
    #expect(try await swarm.status().revision == revision)
    #expect(try await swarm.values() == [StateKey("c"): 600, StateKey("s"): ["y"]])
  }

  @Test("§5.6 a folder without writes changes nothing")
  func empty() async throws {
    #expect(try await ScriptedReplica("alice").upload(to: swarm).isClean)
    #expect(try await swarm.replicas().isEmpty)
  }

  @Test("§5.6 the writes of a replica that was idle for 30 days arrive once, under a new ID")
  func idle() async throws {
    var alice = try counting([1])
    try alice.write("s", .add("x"))
    try await alice.upload(to: swarm)
    alice = try counting(ones(300), after: alice)
    try alice.write("s", .remove("x"))
    for expected in [301, 0] {
      // The first run finds the replica open, and its first delta makes the journal close it.
      bench.time.now += SwarmLimits().replicaIdleMilliseconds + 1
      let report = try await alice.upload(to: swarm)
      #expect(report.sent == expected && report.isClean && report.replica != alice.id)
      #expect(try await swarm.values() == [StateKey("c"): 301, StateKey("s"): []])
    }
  }

  @Test(
    "§5.6 a run that loses any request or response and stops is finished by the next", arguments: Situation.allCases)
  func interrupted(situation: Situation) async throws {
    let shared = try counting([1_000])
    let alice = try counting(ones(260), after: shared)
    for losesResponse in [false, true] {
      for calls in 0..<30 {
        let swarm = try await SwarmBench().open()
        try await shared.upload(to: swarm)
        switch situation {
        case .open: break
        case .closed: try await swarm.closeReplica(alice.id)
        case .forked: try await counting([10_000], after: shared).upload(to: swarm)
        }
        let cut = CutConnection(swarm, after: calls, losesResponse: losesResponse)
        let first = try? await alice.upload(to: cut)
        #expect(cut.isCut == (first?.isClean != true))
        #expect(try await alice.upload(to: swarm).isClean)
        #expect(try await swarm.value("c") == .int(situation == .forked ? 11_260 : 1_260))
        try await swarm.close()
        if !cut.isCut { break }
      }
    }
  }

  enum Situation: CaseIterable { case open, closed, forked }

  @Test("§5.6 an upload that stopped halfway continues after its new ID was closed too")
  func closedTwice() async throws {
    let alice = try counting(ones(10))
    try await swarm.closeReplica(alice.id)
    let half = try await counting(ones(4)).upload(to: swarm)
    try await swarm.closeReplica(half.replica)
    for expected in [6, 0] { #expect(try await alice.upload(to: swarm).sent == expected) }
    #expect(try await swarm.value("c") == 10)
  }

  @Test(
    "§5.6 writes that copies of a folder share count once, in any order", arguments: [false, true],
    [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]])
  func copies(isClosed: Bool, order: [Int]) async throws {
    let old = try counting([1, 10])
    let folders = [old, try counting([100], after: old), try counting([1_000, 10_000], after: old)]
    if isClosed { try await swarm.closeReplica(old.id) }
    for index in order + order { #expect(try await folders[index].upload(to: swarm).isClean) }
    #expect(try await swarm.value("c") == 11_111)
  }

  @Test("§5.6 two runs at once count each write once")
  func concurrentRuns() async throws {
    let alice = try counting(ones(600))
    try await swarm.closeReplica(alice.id)
    async let (first, second) = (alice.upload(to: swarm), alice.upload(to: swarm))
    let reports = try await [first, second]
    #expect(reports.allSatisfy { $0.isClean })
    #expect(try await swarm.value("c") == 600)
  }

  @Test("§5.6 a copy's first write arrives although the other copy's first write takes more numbers")
  func forkAtTheStart() async throws {
    var other = try ScriptedReplica("alice")
    try other.write("s", .add(1), .add(2), .add(3))
    try await other.upload(to: swarm)
    for expected in [3, 0] {
      let report = try await counting([1, 10, 100]).upload(to: swarm)
      #expect(report.sent == expected && report.isClean)
    }
    #expect(try await swarm.value("c") == 111)
  }

  @Test("§5.6 a restored folder's writes are doubtful if the swarm no longer recognizes them, and are not sent")
  func doubtful() async throws {
    var old = try counting([1, 1])
    try await counting(ones(300), after: old).upload(to: swarm)
    let report = try await old.upload(to: swarm)
    #expect(report.sent == 0 && report.doubtful == old.deltas)
    (old.cursor, old.accepted) = (try await swarm.status().cursor, old.deltas[0].last)
    #expect(try await old.upload(to: swarm).doubtful == [old.deltas[1]])
    #expect(try await swarm.value("c") == 302)
    #expect(try await swarm.status(of: old.id)?.isClosed == false)
  }

  @Test("§5.6 a restored swarm gets the writes that the folder still holds", arguments: [0, 1])
  func restoredSwarm(discarded: Int) async throws {
    var alice = try counting([1, 10, 100])
    (alice.cursor, alice.accepted, alice.discarded) = (Cursor(epoch: Epoch(7), revision: 9), alice.last, discarded)
    #expect(try await ReplicaUpload.isStranger(try ReplicaFolder(alice.records), to: swarm))
    for expected in [3 - discarded, 0] { #expect(try await alice.upload(to: swarm).sent == expected) }
    #expect(try await swarm.value("c") == .int(111 - Int64(discarded)))
    #expect(try await !ReplicaUpload.isStranger(try ReplicaFolder(alice.records), to: swarm))
  }

  @Test("§5.6 a write counts once if one copy has renumbered it, and the swarm was restored", arguments: [false, true])
  func renumberedFolder(isRenumberedFirst: Bool) async throws {
    let shared = try counting([1])
    let copy = try counting([10], after: shared)
    let backlog = ReplicaBacklog(id: shared.id, log: try ReplicaFolder(shared.records).log).renumbered(from: 0)
    var renumbered = ScriptedReplica(shared.agent, id: backlog.id)
    renumbered.write(shared.deltas[0].writes, at: shared.deltas[0].timestamp)
    var records = try counting([100], after: renumbered).records
    var earlier = ByteWriter()
    earlier.count(1)
    earlier.fixed64(shared.id.rawValue)
    earlier.varint(shared.last)
    earlier.fixed64(shared.deltas[0].hash)
    records[1] = StoredRecord(records[1].position, (records[1].bytes ?? []) + earlier.bytes)
    let folders = try [ReplicaFolder(records), ReplicaFolder(copy.records)]
    let order = isRenumberedFirst ? [0, 1] : [1, 0]
    for index in order + order { #expect(try await ReplicaUpload.send(folders[index], to: swarm).isClean) }
    #expect(try await swarm.value("c") == 111)
  }

  @Test("§5.6 a folder gives up its ID if others have seen writes under it that it does not have")
  func announced() async throws {
    let alice = try counting([1])
    _ = try await swarm.perform(Request(author: try AgentID("bob"), body: .replica(.announce(alice.id, upTo: 9))))
    let report = try await alice.upload(to: swarm)
    #expect(report.sent == 1 && report.isClean && report.replica != alice.id)
  }

  @Test("§5.6 a refused write is reported until it is resolved, and the later ones arrive", arguments: [false, true])
  func refused(isClosed: Bool) async throws {
    try await swarm.join(as: "bob").state.add("x", to: "s")
    var alice = try ScriptedReplica("alice")
    try alice.write("s", .increment(1))
    try alice.write("c", .increment(1))
    if isClosed { try await swarm.closeReplica(alice.id) }
    let first = try await alice.upload(to: swarm)
    #expect(first.sent == 1 && first.refused.map(\.delta.writes) == [alice.deltas[0].writes])
    #expect(try await alice.upload(to: swarm).refused == first.refused)
    try await swarm.resolveDelta(1, of: first.replica)
    #expect(try await alice.upload(to: swarm).isClean)
    #expect(try await swarm.value("c") == 1)
  }

  @Test("§5.6 the refused and doubtful writes that only the folder has are reported")
  func storedLists() async throws {
    var alice = try counting([1, 2])
    (alice.accepted, alice.discarded) = (alice.last, 2)
    let refusal = DeltaRefusal.clockAhead(Timestamp(milliseconds: 9), journalTime: 1)
    var kept = ByteWriter()
    alice.deltas[0].encode(into: &kept)
    kept.varint(5)
    refusal.encode(into: &kept)
    let lists = [
      StoredRecord(.init(table: 4, id: [1]), kept.bytes),
      StoredRecord(.init(table: 5, id: [1]), alice.deltas[1].encoded()),
    ]
    let report = try await ReplicaUpload.send(try ReplicaFolder(alice.records + lists), to: swarm)
    #expect(report.refused == [KeptDelta(delta: alice.deltas[0], revision: 5, refusal: refusal)])
    #expect(report.doubtful == [alice.deltas[1]] && report.sent == 0)
  }

  @Test("§5.6 refused writes beyond the swarm's list are counted")
  func largeRefusals() async throws {
    try await swarm.join(as: "bob").state.increment("n")
    var alice = try ScriptedReplica("alice")
    for _ in 0..<4 { try alice.write("n", .assign(StateValue(String(repeating: "x", count: 520_000)))) }
    let (first, second) = (try await alice.upload(to: swarm), try await alice.upload(to: swarm))
    #expect(first.refused.count == 4 && first.moreRefused == 0)
    #expect(second.refused.count == 3 && second.moreRefused == 1)
  }

  @Test("§5.6 after 256 refusals the rest is reported as unsent, and arrives once one is resolved")
  func tooManyRefused() async throws {
    try await swarm.join(as: "bob").state.add("x", to: "s")
    var alice = try ScriptedReplica("alice")
    for _ in 0..<256 { try alice.write("s", .increment(1)) }
    alice = try counting([7], after: alice)
    let stopped = try await alice.upload(to: swarm)
    #expect(stopped.failure == .refused(.replica(.tooManyKept(alice.id, limit: 256))))
    #expect(stopped.refused.count == 256 && stopped.unsent == [alice.deltas[256]])
    try await swarm.resolveDelta(1, of: alice.id)
    #expect(try await alice.upload(to: swarm).sent == 1)
    #expect(try await swarm.value("c") == 7)
  }

  @Test("§5.6 an invalid write stops the upload after the writes before it")
  func invalid() async throws {
    var alice = try counting(ones(5))
    alice.cursor = Cursor(epoch: swarm.epoch, revision: 1_000)
    alice = try counting([10], after: alice)
    let report = try await alice.upload(to: swarm)
    #expect(report.failure != nil && report.sent == 5 && report.unsent == [alice.deltas[5]])
  }

  @Test("§5.6 another agent's folder with the same ID is refused")
  func anotherOwner() async throws {
    try await counting([1]).upload(to: swarm)
    let report = try await counting([2], after: ScriptedReplica("bob")).upload(to: swarm)
    #expect(report.failure == .refused(.replica(.notYours(ReplicaID(0xA), owner: try AgentID("alice")))))
    #expect(report.unsent.count == 1)
  }

  @Test("§4.6 unsent writes spend a stored right, and closing the replica releases the rest")
  func rights() async throws {
    let policy = KeyPolicy(pattern: GlobPattern("c"), type: .counter, bounds: CounterBounds(minimum: 0))
    try await swarm.replaceSettings(SwarmSettings(policies: [policy]))
    let (bob, key) = (try await swarm.join(as: "bob"), try StateKey("c"))
    try await bob.state.increment("c", by: 10)
    let alice = try counting([-4])
    _ = try await swarm.perform(Request(author: alice.agent, body: .replica(.reserve(alice.id, key, .init(down: 6)))))
    try await bob.state.increment("c", by: -4)
    let report = try await alice.upload(to: swarm)
    #expect(report.isClean && report.rights == [key: CounterRight(down: 2)])
    #expect(await swarmError { try await bob.state.increment("c", by: -1) } != nil)
    try await swarm.closeReplica(alice.id)
    try await bob.state.increment("c", by: -2)
    let late = try await counting([-2], after: alice).upload(to: swarm)
    #expect(late.refused.map(\.refusal.code) == ["bound_exceeded"])
    #expect(try await swarm.value("c") == 0)
  }

  @Test("§5.6 a folder with a missing or truncated record is damaged")
  func damaged() throws {
    let records = try counting([1, 2, 3]).records
    for index in records.indices {
      var rest = records
      rest.remove(at: index)
      #expect(throws: DecodingFailure.self) { try ReplicaFolder(rest) }
      let bytes = records[index].bytes ?? []
      for cut in bytes.indices {
        var changed = records
        changed[index] = StoredRecord(records[index].position, Array(bytes[..<cut]))
        #expect(throws: DecodingFailure.self) { try ReplicaFolder(changed) }
      }
    }
  }
}

extension ReplicaUpload.Report {
  fileprivate var isClean: Bool {
    failure == nil && refused.isEmpty && moreRefused == 0 && doubtful.isEmpty && unsent.isEmpty
  }
}

/// A connection that fails for good after some calls, as it does for a process that is killed.
private final class CutConnection: ForwardingConnection {
  let base: any SwarmConnection
  /// Whether the first call that fails still reaches the swarm.
  private let losesResponse: Bool
  private let callsLeft: Mutex<Int>

  init(_ base: any SwarmConnection, after calls: Int, losesResponse: Bool) {
    self.base = base
    self.losesResponse = losesResponse
    callsLeft = Mutex(calls)
  }

  var isCut: Bool { callsLeft.withLock { $0 < 0 } }

  private func pass<Value>(_ call: () async throws(SwarmError) -> Value) async throws(SwarmError) -> Value {
    let left = callsLeft.withLock { left in
      left -= 1
      return left
    }
    if left >= 0 { return try await call() }
    if left == -1, losesResponse { _ = try await call() }
    throw .outcomeUnknown("the connection is cut")
  }

  func send(_ deltas: [ReplicaDelta], as author: AgentID, via: AgentID?) async throws(SwarmError) -> [Outcome] {
    try await pass { () async throws(SwarmError) in try await base.send(deltas, as: author, via: via) }
  }

  func perform(_ request: Request) async throws(SwarmError) -> Outcome {
    try await pass { () async throws(SwarmError) in try await base.perform(request) }
  }

  func answer(_ query: Query) async throws(SwarmError) -> Answer {
    try await pass { () async throws(SwarmError) in try await base.answer(query) }
  }
}
