import MoaiCRDT
import MoaiFlow

extension RunJudge {
  /// A delta enters whole and once: each adds an element that no other has, and counts one (rule §5.6).
  mutating func judgeLedger(_ model: PlainModel, at revision: Revision) {
    // A restore forgets which IDs were closed, while uploads under their successors may still be on their way.
    guard !seen.hasRestored else { return }
    let elements = model.value(of: SimulatedFolder.ledger)?.arrayValue?.count ?? 0
    guard case .int(let count) = model.value(of: SimulatedFolder.ledgerCount) ?? 0, Int(count) != elements else {
      return
    }
    violation("§5.6", "at \(revision) the ledger has \(elements) elements, and counts \(count)")
  }

  /// After the last uploads, the swarm has every write of every folder, unless a rule refused it.
  mutating func judgeFolders(_ chronicle: Chronicle) {
    judgeReplicas(final.reopenedReplicas, of: "the swarm opened again", chronicle.model)
    judgeReplicas(final.replicas, of: "the swarm", chronicle.quiet)
    guard eras.count == 1 else { return }
    var decided = Set(chronicle.model.value(of: SimulatedFolder.ledger)?.arrayValue ?? [])
    for step in chronicle.entries {
      if case .kept = step.verdict { decided.formUnion(step.entry.writes.flatMap(\.ledgerElements)) }
    }
    for element in final.deltas.flatMap(\.writes).flatMap(\.ledgerElements) where !decided.contains(element) {
      violation("§10.1", "a folder with \(element) was uploaded, and the ledger does not have it")
    }
  }

  /// Each replica's status matches its deltas.
  private mutating func judgeReplicas(_ statuses: [ReplicaStatus], of who: String, _ model: PlainModel) {
    if Set(statuses.map(\.replica)) != Set(model.replicas.keys) {
      violation("§5.6", "\(who) knows \(statuses.count) replicas, expected are \(model.replicas.count)")
    }
    for status in statuses {
      guard let expected = model.replicas[status.replica] else { continue }
      let rights = model.keys.compactMapValues { $0.rights[status.replica] }
      if status.accepted != expected.accepted || status.hash != expected.hash {
        violation("§5.6", "\(who) has \(status.replica) up to \(status.accepted), not \(expected.accepted)")
      }
      if status.announced != expected.announced || status.owner != expected.owner {
        violation(
          "§5.6",
          "\(who) says that others met \(status.replica) of \(status.owner) up to \(status.announced), expected is"
            + " \(expected.owner)'s up to \(expected.announced)")
      }
      if status.isClosed != expected.isClosed || status.lastSeen != expected.lastSeen {
        violation(
          "§5.6", "\(who) says that \(status.replica) is \(status.isClosed ? "closed" : "open"), or when it wrote")
      }
      if Set(status.kept.map(\.delta.first)) != expected.kept {
        violation(
          "§5.6", "\(who) lists \(status.kept.count) refused deltas of \(status.replica), not \(expected.kept.count)")
      }
      if status.rights != rights {
        violation("§4.6", "\(who) has reserved \(status.rights) for \(status.replica), expected is \(rights)")
      }
    }
  }

  /// The reserved amount is what the replicas reserved and did not spend (rule §4.6).
  mutating func judgeRights(at revision: Revision, _ chronicle: Chronicle) {
    let key = StateKey(simulated: Workload.budget)
    let rights = chronicle.replay.rights(on: key)
    let expected = chronicle.model.keys[key]?.rights ?? [:]
    if rights != expected {
      violation("§4.6", "after entry \(revision) \(rights) is reserved, expected is \(expected)")
    }
  }
}

extension KeyWrite {
  fileprivate var ledgerElements: [StateValue] {
    guard key == SimulatedFolder.ledger, case .operations(let operations) = content else { return [] }
    return operations.compactMap { if case .add(let element) = $0 { element } else { nil } }
  }
}
