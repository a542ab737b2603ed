import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Two hubs serve a swarm, and one has not read yet what the other wrote (rule §5.3).
@Suite(.patience) struct LaggingHubTests {
  private let ahead: Swarm
  private let behind: Swarm
  private let journal: FaultyJournal

  init() async throws {
    let store = InMemoryStore(now: { 1_700_000_000_000 }, newEpoch: { Epoch(0xE) })
    ahead = try await Swarm.open(in: store.joined())
    journal = FaultyJournal(try await store.joined().open(.default))
    journal.waitGate.close()
    behind = try await Swarm.open(in: OneJournalStore(journal: journal))
  }

  private func write() async throws -> Cursor {
    try await ahead.join(as: "alice").state.increment("n")
    let (here, there) = (await ahead.machine.core.revision, await behind.machine.core.revision)
    #expect(there < here, "the test is about a hub that lags")
    return Cursor(epoch: ahead.epoch, revision: here)
  }

  @Test("§5.3 a stream, a session, a replica and an agent that catches up go on at the hub that lags")
  func placesOfAnotherHub() async throws {
    defer { journal.waitGate.open() }
    #expect(try await behind.attach(at: .after(.cursor(try await write())), matching: .all).batches.isEmpty)
    try await behind.requirePast(try await write())

    _ = try await write()
    for _ in 0..<2 { try await ahead.join(as: "alice").state.set("k", to: 1) }
    let started = try await ahead.state.changes(ChangesQuery(since: .beginning, limit: 1))
    #expect(try await behind.state.changes(ChangesQuery(since: .page(try #require(started.next)))).changes.count == 1)

    var replica = try ScriptedReplica("dave")
    replica.cursor = try await write()
    try replica.write("n", .increment(10))
    try await replica.upload(to: behind)
    #expect(try await behind.value("n") == 14)

    try await ahead.join(as: "bob").presence.register()
    _ = try await write()
    let page = try await ahead.join(as: "bob").presence.catchUp()
    #expect(try await behind.join(as: "bob").presence.catchUp(acknowledging: page.cursor).items.isEmpty)
  }

  @Test("§5.3 what lies in the future of both is refused")
  func future() async throws {
    defer { journal.waitGate.open() }
    let place = try await write()
    let cursor = Cursor(epoch: place.epoch, revision: place.revision + 1)
    #expect(await swarmError { try await behind.requirePast(cursor) } == .futureRevision(2, head: 1))
  }
}
