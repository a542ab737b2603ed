import MoaiCRDT
import MoaiFlow
import Synchronization

// Partitions between hubs and their journal, and the checks of rules §9.5, §10.2 and §10.3.
extension SimulatedWorld {
  /// In milliseconds.
  static let stalenessLimit: Int64 = 3_000

  /// Cuts one hub off, and keeps calling it while the other participants go on.
  func partition(_ dice: inout SplitMix64) async {
    let party = dice.below(hosts.count)
    let (host, rounds) = (hosts[party], 2 + dice.below(28))
    await disk.partitioning([party]) {
      courier.send { await self.checkThatWaitEnds(at: host) }
      for _ in 0..<rounds {
        await clock.pass(250)
        for check in [checkRead, checkLinearizableRead, checkRefusal] { courier.send { await check(host) } }
      }
    }
  }

  /// A successful read includes every entry that is older than the staleness limit.
  @Sendable private func checkRead(at host: SimulatedHost) async {
    guard let (swarm, generation) = host.running else { return }
    let required = disk.head(at: clock.milliseconds - SimulatedWorld.stalenessLimit - 1)
    guard let status = try? await swarm.status(), host.isRunning(generation), status.revision < required else { return }
    log.violation("§10.2", "a hub serves revision \(status.revision), more than 3 s after revision \(required)")
  }

  @Sendable private func checkLinearizableRead(at host: SimulatedHost) async {
    guard let (swarm, generation) = host.running else { return }
    let required = disk.head
    guard (try? await swarm.catchUpWithJournal()) != nil else { return }
    let revision = await swarm.cursor.revision
    guard host.isRunning(generation), revision < required else { return }
    log.violation("§10.3", "a linearizable read sees revision \(revision), although \(required) was stored before")
  }

  /// A hub never says that a stored revision does not exist.
  @Sendable private func checkRefusal(at host: SimulatedHost) async {
    guard let (swarm, generation) = host.running else { return }
    let stored = disk.head
    do throws(SwarmError) {
      _ = try await swarm.answer(.value(StateKey(simulated: Workload.budget), at: .revision(stored)))
    } catch .futureRevision where host.isRunning(generation) {
      // A hub that is shutting down no longer catches up.
      guard await swarm.watchEnd() != nil else { return }
      log.violation("§10.2", "a hub refuses revision \(stored), which is stored")
    } catch {}
  }

  /// A call that waits at a hub is released when the hub becomes stale.
  private func checkThatWaitEnds(at host: SimulatedHost) async {
    guard let (swarm, generation) = host.running else { return }
    let waits = Courier()
    let waiting = Task { [clock] in
      let never = Freshness(atLeast: .revision(1 << 40), within: .seconds(60), clock: clock)
      _ = try? await swarm.answer(.status, atLeast: never)
    }
    waits.send { await waiting.value }
    await clock.pass(Int(SimulatedWorld.stalenessLimit) + 500)
    if let staleness = await swarm.excessiveStaleness, staleness > SimulatedWorld.stalenessLimit + 100,
      host.isRunning(generation), await !waits.settle(within: 0), await swarm.watchEnd() != nil
    {
      log.violation("§10.2", "a call still waits at a hub that has been stale for \(staleness) ms")
    }
    waiting.cancel()
    await waiting.value
  }

  /// Cuts all hubs off while an agent keeps renewing a short reservation, which it must not lose.
  ///
  /// It runs after the other faults have been repaired, because those may cost an agent its lease.
  func holdLeaseThroughOutage() async {
    guard hosts.count > 1, hosts[0].options.resumesLeases else { return }
    let supervisor = Task {
      while !Task.isCancelled {
        for swarm in hosts.compactMap({ $0.running?.swarm }) {
          await swarm.superviseAgents(now: disk.time.now)
          courier.send { [disk] in try? await swarm.tickIfDue(now: disk.time.now) }
        }
        await clock.pass(500)
      }
    }
    await clock.pass(1_000)
    await renewThroughOutage()
    supervisor.cancel()
    await supervisor.value
    if !(await courier.settle(within: 120_000)) { log.violation("simulation", "a tick does not end") }
  }

  private func renewThroughOutage() async {
    var dice = SplitMix64(seed: disk.faults.withLock { $0.random.next() })
    func keeper() -> (ReservationKeeper, CommandID)? {
      let id = CommandID(using: &dice)
      log.note(waiting: id, "a reservation through an outage")
      guard let swarm = hosts[dice.below(hosts.count)].running?.swarm, let agent = try? AgentID("holder") else {
        return nil
      }
      return (ReservationKeeper(connection: swarm, agent: agent), id)
    }
    let request = ReservationRequest(names: ["outage"], milliseconds: 3_000)
    guard let (first, id) = keeper(), let token = try? await first.reserve(request, id: id).token else { return }
    let (start, length) = (dice.below(2_000), 500 + dice.below(9_000))
    courier.send { [self] in
      await clock.pass(start)
      await disk.partitioning(Array(hosts.indices)) { await clock.pass(length) }
    }
    let end = clock.milliseconds + Int64(start + length + 4_000)
    var pause = 1_000
    while clock.milliseconds < end {
      await clock.pass(pause)
      guard let (next, id) = keeper() else { continue }
      do throws(SwarmError) {
        _ = try await next.renew(token, for: .seconds(3), id: id)
        pause = 1_000
      } catch .refused(let refusal) {
        return log.violation("§9.5", "an outage of \(length) ms cost a live holder its reservation: \(refusal)")
      } catch {
        pause = 200
      }
    }
    if let (last, id) = keeper() { try? await last.release(token, id: id) }
  }
}
