import MoaiCRDT
import MoaiFlow
import Synchronization

/// A replica folder that gains writes, is copied or lost, and is uploaded as `moai-flow replicas send` does it.
///
/// Some of its deltas add a unique element to the ledger and increment the ledger's counter. A delta that is lost, split
/// or counted twice therefore shows.
final class SimulatedFolder: Sendable {
  /// Only replicas write these keys.
  static let ledger = StateKey(simulated: "ledger")
  static let ledgerCount = StateKey(simulated: "ledger-count")

  private struct Contents {
    var replica: ScriptedReplica
    var backup: ScriptedReplica
    /// The ID that the last upload ended with.
    var currentID: ReplicaID
    var clock = HybridLogicalClock()
  }

  let name: String
  let link: SimulatedLink
  private let contents: Mutex<Contents>
  private let now: @Sendable () -> Int64
  private let log: RunLog

  init(
    name: String, agent: String, id: ReplicaID, link: SimulatedLink, log: RunLog, now: @escaping @Sendable () -> Int64
  ) {
    self.name = name
    self.link = link
    self.log = log
    self.now = now
    let replica = ScriptedReplica(AgentID(simulated: agent), id: id)
    contents = Mutex(Contents(replica: replica, backup: replica, currentID: id))
  }

  var replica: ScriptedReplica { contents.withLock { $0.replica } }
  var currentID: ReplicaID { contents.withLock { $0.currentID } }

  func replace(by replica: ScriptedReplica) {
    contents.withLock { ($0.replica, $0.currentID) = (replica, replica.id) }
  }

  /// Returns to the backup, and keeps the present files as the next one.
  func restoreBackup() {
    let (present, backup) = contents.withLock { ($0.replica, $0.backup) }
    contents.withLock { $0.backup = present }
    replace(by: backup)
  }

  private func append(_ writes: [KeyWrite]) {
    let now = now()
    contents.withLock { contents in
      let timestamp = contents.clock.tick(now: now)
      contents.replica.write(writes, at: timestamp)
    }
  }

  func write(_ dice: SplitMix64) {
    var workload = Workload(random: dice)
    if workload.chance(40) {
      let element = StateValue("\(name)-\(workload.random.next())")
      return append([
        KeyWrite(key: Self.ledger, content: .operations([.add(element)])),
        KeyWrite(key: Self.ledgerCount, content: .operations([.increment(1)])),
      ])
    }
    let (key, type) = workload.key()
    guard !Workload.tallies.contains(key.name.string) else { return }
    // Replicas that write the same key at the same instant write different things.
    workload.random = SplitMix64(seed: workload.random.next() ^ AgentID(simulated: name).simulationHash)
    let content: KeyWrite.Content =
      workload.chance(10) ? .delete : .operations((0...workload.below(3)).map { _ in workload.operation(type) })
    append([KeyWrite(key: key, content: content)])
  }

  /// Gets rights as stored journals have them, or spends from the budget.
  func spend(_ dice: SplitMix64) async {
    var workload = Workload(random: dice)
    let budget = StateKey(simulated: Workload.budget)
    if workload.chance(50) {
      let command = ReplicaCommand.reserve(currentID, budget, CounterRight(down: Int64(1 + workload.below(8))))
      _ = try? await link.perform(Request(author: replica.agent, body: .replica(command)))
      return
    }
    var writes = [KeyWrite(key: budget, content: .operations([.increment(-Int64(1 + workload.below(6)))]))]
    if workload.chance(30) {
      // The swarm may refuse this write, and must then return the rights.
      let operation = workload.operation(workload.pick([.set, .map]))
      writes.append(KeyWrite(key: StateKey(simulated: "any/1"), content: .operations([operation])))
    }
    append(writes)
  }

  /// Sees another replica's writes, and announces them as stored journals do.
  func meet(_ other: ScriptedReplica, announcing: Bool) async {
    contents.withLock { $0.replica.meet(other) }
    guard announcing, other.last > 0 else { return }
    _ = try? await link.perform(Request(author: replica.agent, body: .replica(.announce(other.id, upTo: other.last))))
  }

  /// Returns whether the swarm has decided all writes.
  @discardableResult
  func upload() async -> Bool {
    let sent = replica
    guard let folder = try? ReplicaFolder(sent.records) else {
      log.violation("§5.6", "\(name) cannot be read")
      return false
    }
    guard let report = try? await ReplicaUpload.send(folder, to: link) else { return false }
    log.note(upload: "\(name) \(report.sent) \(report.refused.count) \(report.unsent.count)")
    let cursor = try? await link.status().cursor
    contents.withLock { contents in
      guard contents.replica.id == sent.id else { return }
      contents.currentID = report.replica
      if let cursor { contents.replica.cursor = cursor }
    }
    return report.failure == nil
  }
}
