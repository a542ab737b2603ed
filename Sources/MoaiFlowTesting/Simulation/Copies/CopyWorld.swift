import MoaiCRDT
import MoaiFlow
import Synchronization

/// A run about synchronized copies. Three clients edit two documents, a counter and a map, while the faults of the
/// ``SimulatedWorld`` hit their connections, the hubs and the disk. ``CopyJudge`` checks what they saw.
final class CopyWorld: Sendable {
  static let counter = "copied/counter"
  static let map = "copied/map"
  static let keys = DocumentWorkload.keys + [counter, map]

  /// A copy of any kind.
  struct Copy: Sendable {
    let id: ReplicaID
    let key: StateKey
    let link: CopyLink
    let edit: @Sendable (SplitMix64) async throws -> Void
    let flush: @Sendable () async throws -> Void
    let close: @Sendable () async throws -> Void
    let lostEdits: @Sendable () async -> [LostEdit]
  }

  private let world: SimulatedWorld
  private let clients: [SimulatedCopyClient]
  /// By client and key. A slot is empty while its copy is replaced.
  private let copies = Mutex<[Int: Copy]>([:])
  let seen = Mutex(CopyJudge.Seen())

  init(_ world: SimulatedWorld, seed: UInt64) {
    self.world = world
    var random = SplitMix64(seed: seed ^ 0xC0B1)
    clients = Workload.agents.prefix(3).map { agent in
      let link = SimulatedLink(hosts: world.hosts, courier: world.courier, seed: random.next())
      return SimulatedCopyClient(
        agent: AgentID(simulated: agent), link: link, courier: world.courier, options: world.hosts[0].options)
    }
  }

  private var open: [Copy] { copies.withLock { copies in copies.keys.sorted().compactMap { copies[$0] } } }

  func begin() async {
    for host in world.hosts { await host.start() }
    for key in DocumentWorkload.keys {
      var value = DocumentWorkload.firstValue(of: key)
      if value.objectValue != nil { value["feed"] = [] }
      _ = try? await clients[0].link.perform(
        Request(
          author: clients[0].agent,
          body: .write([WriteRequest(StateKey(simulated: key), document: .init(.value(value)))])))
    }
    for slot in 0..<clients.count * Self.keys.count { await open(slot) }
  }

  func perform(_ step: SimulationPlan.Step) async {
    var dice = SplitMix64(seed: step.seed)
    let slot = dice.below(clients.count * Self.keys.count)
    let link = clients[slot % clients.count].link
    switch step.kind {
    case .editCopy: for _ in 0...dice.below(4) { await edit(slot, SplitMix64(seed: dice.next())) }
    case .reopenCopy: await reopen(slot)
    case .fullSync: await synchronize(Self.keys[slot / clients.count], &dice)
    case .cutLink:
      let direction = dice.below(3)
      link.change { conditions in
        conditions.requestsAreCut = direction != 0
        conditions.answersAreCut = direction != 1
      }
      await world.clock.pass(dice.below(3_000))
      link.heal()
    case .badNetwork:
      link.change { conditions in
        conditions.lossPercent = dice.below(40)
        conditions.duplicationPercent = dice.below(80)
        conditions.longestDelay = [20, 200][dice.below(2)]
      }
      await world.clock.pass(dice.below(4_000))
      link.heal()
    default: await world.perform(step)
    }
  }

  // MARK: Copies

  private func open(_ slot: Int) async {
    let state = clients[slot % clients.count].state
    let name = Self.keys[slot / clients.count]
    let copy: Copy?
    switch name {
    case Self.counter:
      copy = await watch(try? await state.copy(of: name, as: Int.self), of: name) { value, _, _ in
        value += 1
        return true
      }
    case Self.map:
      copy = await watch(try? await state.copy(of: name, as: [UTF8String: StateValue].self), of: name) {
        value, dice, _ in
        value[UTF8String("f\(dice.random.below(3))")] = StateValue(dice.marker())
        return true
      }
    default:
      copy = await watch(try? await state.copy(of: name), of: name) { value, dice, name in
        let isAppend = dice.random.below(3) == 0 && name != "doc/text"
        let edits = isAppend ? [.append(StateValue(dice.marker()), to: "/feed")] : dice.edits(of: value)
        value = DocumentWorkload.applying(edits, to: value)
        return isAppend
      }
    }
    copies.withLock { $0[slot] = copy }
  }

  /// - Parameter change: makes a random edit, and returns whether it can never conflict.
  private func watch<Value>(
    _ copy: SynchronizedCopy<Value>?, of name: String,
    change: @escaping @Sendable (inout Value, inout DocumentWorkload, String) -> Bool
  ) async -> Copy? {
    guard let copy else { return nil }
    let id = copy.id
    await copy.onChange { [self] change in
      if change.rejection != nil { seen.withLock { $0.rejectionsHeard[id, default: 0] += 1 } }
    }
    let edit: @Sendable (SplitMix64) async throws -> Void = { [self] dice in
      try await copy.edit { value in
        var workload = DocumentWorkload(random: dice)
        let before = value
        let neverConflicts = change(&value, &workload, name)
        guard (before as? StateValue).map({ $0 != value as? StateValue }) ?? true else { return }
        let edit = CopyJudge.Edit(
          before: before as? StateValue, after: value as? StateValue, neverConflicts: neverConflicts)
        seen.withLock { $0.edits[id, default: []].append(edit) }
      }
    }
    return Copy(
      id: id, key: StateKey(simulated: name), link: copy.link, edit: edit, flush: { try await copy.flush() },
      close: { try await copy.close() }, lostEdits: { await copy.lostEdits })
  }

  private func edit(_ slot: Int, _ dice: SplitMix64) async {
    guard let copy = copies.withLock({ $0[slot] }) else { return }
    do { try await copy.edit(dice) } catch {
      if error as? SwarmError != .closed { world.log.violation("§5.9", "an edit of \(copy.key) failed: \(error)") }
    }
  }

  private func reopen(_ slot: Int) async {
    guard let copy = copies.withLock({ $0.removeValue(forKey: slot) }) else { return }
    seen.withLock { _ = $0.closed.insert(copy.id) }
    try? await copy.close()
    await open(slot)
  }

  /// Runs a sync at a hub, and notes the state of each copy that it reports as agreeing.
  private func synchronize(_ name: String, _ dice: inout SplitMix64) async {
    let host = world.hosts[dice.below(world.hosts.count)]
    guard let (swarm, generation) = host.running else { return }
    let known = open.filter { $0.key.description == name }
    let edits = seen.withLock { seen in known.map { UInt64(seen.edits[$0.id]?.count ?? 0) } }
    let timeout = Duration.milliseconds([60, 400, 3_000][dice.below(3)])
    guard
      let report = try? await swarm.state.synchronize(
        name, timeout: timeout, quorum: 0, id: .init(using: &dice), clock: world.clock),
      host.isRunning(generation)
    else { return }
    world.log.note(event: "sync of \(name) at \(report.revision): \(report.copies.map(\.agrees))")
    for (copy, lastEdit) in zip(known, edits) where !seen.withLock({ $0.closed.contains(copy.id) }) {
      guard let listed = report.copies.first(where: { $0.id == copy.id }) else {
        if !world.log.all.hasRestored { world.log.violation("§5.9", "a sync of \(name) does not list an open copy") }
        continue
      }
      guard listed.agrees, let state = await copy.link.state(of: copy.id), let cursor = state.cursor else { continue }
      let agreement = CopyJudge.Agreement(
        copy: copy.id, key: copy.key, result: Cursor(epoch: swarm.epoch, revision: report.revision), lastEdit: lastEdit,
        cursor: cursor, value: state.value.confirmed)
      seen.withLock { $0.agreements.append(agreement) }
    }
  }

  // MARK: The end

  /// Ends all faults, lets every copy deliver its edits, and compares the copies with the swarm.
  func putRight() async {
    if !(await world.courier.settle(within: 120_000)) { world.log.violation("simulation", "a step does not end") }
    for client in clients { client.link.heal() }
    world.disk.forgetFaults()
    for host in world.hosts { await host.restartIfStopped() }
    await world.clock.pass(5_000)
    // The first pass delivers the edits, and reports rejections. The second brings the other copies' edits.
    for copy in open {
      // A hub with a short queue takes only a few edits from each request.
      for _ in 0..<100 {
        do { try await copy.flush() } catch SwarmError.busy { continue } catch {}
        break
      }
    }
    for copy in open {
      do { try await copy.flush() } catch {
        world.log.violation("§5.9", "a copy of \(copy.key) cannot flush: \(error)")
      }
      var state = await copy.link.state(of: copy.id)
      let shown = state?.shown()
      let lost = await copy.lostEdits()
      seen.withLock { $0.ends.append(.init(copy: copy.id, key: copy.key, value: shown, lost: lost)) }
    }
    await world.clock.pass(100)
    for copy in open { try? await copy.close() }
    _ = await world.courier.settle(within: 120_000)
    for host in world.hosts { await host.shutDown() }
  }
}
