import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// A full sync lists a copy as agreeing only after that copy has confirmed the result (rule §5.9).
@Suite(.patience) struct CopySyncTests {
  private var doc: DocumentBench
  private let clock = ManualClock()
  private let ann: ScriptedCopy
  private let ben: ScriptedCopy

  init() async throws {
    doc = try await DocumentBench(["n": 0])
    ann = try await ScriptedCopy("ann", in: doc.swarm)
    ben = try await ScriptedCopy("ben", in: doc.swarm)
  }

  private func begin(quorum: Int? = nil, needsAll: Bool = false, id: CommandID = .random()) -> Task<
    SyncReport, any Error
  > {
    Task { [state = doc.swarm.state, clock] in
      needsAll
        ? try await state.synchronizeAll("doc", id: id, clock: clock)
        : try await state.synchronize("doc", quorum: quorum, id: id, clock: clock)
    }
  }

  /// Lets the current round time out. It has a timer for that, and one to ask again.
  private func timeOut() async {
    await clock.untilSleeping(2)
    clock.advance(by: .seconds(5))
  }

  private func failure(of sync: Task<SyncReport, any Error>) async throws -> SyncReport {
    let error = await #expect(throws: SwarmError.self) { try await sync.value }
    guard case .quorumNotReached(let report)? = error else { throw error ?? .closed }
    return report
  }

  private func agreeing(_ report: SyncReport) -> Set<ReplicaID> { Set(report.copies.filter(\.agrees).map(\.id)) }

  @Test("§5.9 the result has the copies' earlier edits, and they have the result")
  func agreement() async throws {
    try ann.edit { $0["n"] = 1 }
    let sync = begin(needsAll: true)
    #expect(try await ann.receive(waits: true).isEmpty)
    try await ann.send()
    for copy in [ann, ben, ann, ben] { try await copy.confirm() }
    let report = try await sync.value
    #expect(report.result?.value == ["n": 1] && ben.value == ["n": 1])
    #expect(agreeing(report) == [ann.state.id, ben.state.id] && report.responders == [ann.agent, ben.agent])
  }

  @Test("§5.9 a copy that does not confirm the result is missing, and does not count for the quorum")
  func unconfirmedResult() async throws {
    let sync = begin(quorum: 2)
    for copy in [ann, ben, ann] { try await copy.confirm() }
    await timeOut()
    let report = try await failure(of: sync)
    #expect(agreeing(report) == [ann.state.id] && report.responders == [ann.agent])
    #expect(report.missing == [ben.agent: .declined("its copy did not confirm the result before the timeout")])
  }

  @Test("§5.9 a disconnected copy is missing until it expires", arguments: [false, true])
  func crashedClient(needsAll: Bool) async throws {
    try await ben.disconnect()
    let sync = begin(needsAll: needsAll)
    try await ann.confirm()
    await timeOut()
    try await ann.confirm()
    let report = needsAll ? try await failure(of: sync) : try await sync.value
    #expect(report.missing == [ben.agent: .declined("its copy is disconnected")] && report.asked == 2)

    doc.bench.time.now += Swarm.copyExpiry
    let later = begin(needsAll: true)
    for _ in 1...2 { try await ann.confirm() }
    #expect(try await later.value.copies.map(\.id) == [ann.state.id])
  }

  // The clock of these syncs does not advance, so a sync that waited for its timeout would never end.
  @Test("§5.9 a default sync with a quorum does not wait for a copy that is gone")
  func goneCopy() async throws {
    try await ben.disconnect()
    doc.bench.time.now += Swarm.copyReconnectGrace
    let sync = begin()
    for _ in 1...2 { try await ann.confirm() }
    let report = try await sync.value
    #expect(report.missing == [ben.agent: .declined("its copy is disconnected")])
    #expect(report.asked == 2 && report.quorum == 1 && report.responders == [ann.agent])
  }

  @Test(
    "§5.9 a default sync waits for a copy that is reconnecting, and `all` for a gone one", arguments: [false, true])
  func returningCopy(needsAll: Bool) async throws {
    try ben.edit { $0["n"] = 2 }
    try await ben.disconnect()
    if needsAll { doc.bench.time.now += Swarm.copyReconnectGrace }
    let sync = begin(needsAll: needsAll)
    try await ann.confirm()
    try await ben.connect(to: doc.swarm)
    try await ben.send()
    for copy in [ben, ann, ben] { try await copy.confirm() }
    let report = try await sync.value
    #expect(report.missing.isEmpty && report.result?.value == ["n": 2])
  }

  @Test("§5.9 a copy that has missed a sync by a moment does not expire")
  func slowCopy() async throws {
    let sync = begin(quorum: 2)
    try await ann.confirm()
    await timeOut()
    _ = try await failure(of: sync)
    try await eventually { [doc, id = ben.state.id] in await doc.swarm.machine.core.copies[id]?.absentSince != nil }
    #expect(try await ben.receive().last == CopyRounds.presenceCheck)
    try await doc.swarm.run(.confirmCopies([ben.state.id], on: ben.stream, for: CopyRounds.presenceCheck))
    try await eventually { [doc, id = ben.state.id] in await doc.swarm.machine.core.copies[id]?.absentSince == nil }
  }

  @Test("§5.9 a sync after a restart waits for the copies, and no longer")
  mutating func restart() async throws {
    try ben.edit { $0["n"] = 2 }
    try await doc.restart()
    let sync = begin(needsAll: true)
    await clock.untilSleeping(2)
    for copy in [ann, ben] { try await copy.connect(to: doc.swarm) }
    try await ben.send()
    for copy in [ann, ben, ann, ben] { try await copy.confirm() }
    #expect(try await sync.value.result?.value == ["n": 2] && ann.value == ["n": 2])
  }

  @Test("§5.9 a new stream replaces a dead one, whose confirmations no longer count")
  func deadStream() async throws {
    let old = ben.stream
    try await ben.connect(to: doc.swarm)
    let sync = begin(needsAll: true)
    try await ann.confirm()
    let request = try #require(try await ben.receive(waits: true).first)
    try await doc.swarm.run(.confirmCopies([ben.state.id], on: old, for: request))
    #expect(await doc.swarm.machine.copyRounds.waiting(in: request) == [ben.state.id])
    for copy in [ben, ann, ben] { try await copy.confirm() }
    #expect(try await sync.value.missing.isEmpty)
  }

  /// A copy with a store is only suspended when it closes.
  private func close(_ copy: ScriptedCopy, isStored: Bool) async throws {
    try await doc.swarm.run(
      .closeCopies([copy.state.id], suspendingOn: isStored ? copy.stream : nil, by: copy.agent, via: nil))
  }

  @Test("§5.9 a copy that closes during the first round is not asked again", arguments: [false, true])
  func closingInFirstRound(isStored: Bool) async throws {
    let sync = begin(needsAll: true)
    try await ann.confirm()
    try await close(ben, isStored: isStored)
    let request = try #require(try await ann.receive(waits: true).first)
    try #require(await doc.swarm.machine.copyRounds.waiting(in: request) == [ann.state.id])
    try await doc.swarm.run(.confirmCopies([ann.state.id], on: ann.stream, for: request))
    #expect(try await sync.value.copies.map(\.id) == [ann.state.id])
  }

  @Test("§5.9 a copy that closes before it has the result is not listed", arguments: [false, true])
  func closingInSecondRound(isStored: Bool) async throws {
    let sync = begin(needsAll: true)
    for copy in [ann, ben, ann] { try await copy.confirm() }
    try await close(ben, isStored: isStored)
    #expect(try await sync.value.copies.map(\.id) == [ann.state.id])
  }

  @Test("§5.9 a round does not wait for a copy that has closed before it began", arguments: [false, true])
  func closingBeforeRound(isStored: Bool) async throws {
    try await close(ben, isStored: isStored)
    let round = try await doc.swarm.ask(
      [ben.state.id], of: StateKey("doc"), result: nil, skipsGone: false, timeout: .zero, clock: ContinuousClock())
    #expect(round.silent.isEmpty)
  }

  @Test("§4.18 one sync reports each lost or rejected edit, and so does its retry")
  func losses() async throws {
    try ann.edit { $0["n"] = 1 }
    try ben.edit { $0["n"] = 2 }
    for copy in [ann, ben] { try await copy.flush() }
    let first = CommandID.random()
    for (id, expected) in [(first, [ben.agent]), (first, [ben.agent]), (.random(), [])] {
      let sync = begin(id: id)
      for copy in [ann, ben, ann, ben] { try await copy.confirm() }
      let report = try await sync.value
      #expect(report.lost.map(\.agent) == expected && report.discarded.map(\.agent) == expected)
    }
  }
}
