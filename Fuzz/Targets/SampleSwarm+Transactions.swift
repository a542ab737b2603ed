import MoaiCRDT
import MoaiFlow

extension SampleSwarm {
  /// Adds a transaction, a failed bound, an undo, and a copy's edit that needs a refused edit.
  static func fillTransactions(_ swarm: Swarm) async throws {
    let alice = try await swarm.join(as: "alice").state
    let bob = try await swarm.join(as: "bob").state
    let plan: StateValue = ["left": 2, "items": []]
    try await alice.merge("shop", plan, base: nil)
    try await alice.transact { transaction in
      _ = try await transaction.read("shop")
      try transaction.increment("shop", path: "/left", by: 1)
    }
    for amount in [-2, -2] as [StateValue] {
      _ = try? await bob.edit("shop", [.increment("/left", by: amount, min: 0)])
    }
    _ = try await alice.undo(lastChangeBy: "bob", in: "shop")

    let copy = ReplicaID(0xC2)
    let opening = try CopyOpening.form.read(json: ["copy_id": StateValue(copy.description), "state_key": "shop"])
    let agent = try AgentID("bob")
    try await swarm.run(.openCopies([opening], on: 1, by: agent, via: nil, isInProcess: false))
    let base = StateValue(try await swarm.status().cursor.description)
    try await alice.edit("shop", [.increment("/left", by: 6)])
    let insertion: StateValue = ["path": "/items", "index": 0, "old": [], "new": [["id": 1]]]
    let edits: StateValue = [
      ["n": 1, "patch": [["path": "/left", "old": 3, "new": 4], insertion]],
      ["n": 2, "patch": [["path": "/items/0/done", "new": true]]],
    ]
    let request = try CopyEdits(fields: WireObject(answer: ["base": base, "edits": edits], at: .root))
    _ = try await swarm.run(.edit(copy, request, by: agent, via: nil))
  }

  /// Adds a task with a named question that applies a change, and a completion that asks another question.
  static func fillApprovals(_ swarm: Swarm) async throws {
    let alice = try await swarm.join(as: "alice")
    let kim = try await swarm.join(as: "kim")
    try await kim.presence.register(.init(capabilities: ["person"]))
    let task = try await alice.tasks.add(TaskSpecification(payload: "refund", requiredCapabilities: ["café"]))
    guard let lease = try await alice.tasks.claim(capability: "café").first else {
      throw Finding("the sample's task cannot be claimed")
    }
    let payment = ["yes": try await alice.state.prepare { try $0.increment("shop", path: "/left", by: 1) }]
    var named = Question("Pay?", choices: ["yes", "no"])
    (named.task, named.name) = (task, "refund")
    _ = try await kim.questions.answer(try await alice.questions.ask(named, onAnswer: payment).id, "yes")
    _ = try await kim.questions.prune(endedBy: 1 << 50)
    try await alice.tasks.complete(lease.token) {
      try $0.ask(Question("Pay again?", choices: ["yes", "no"]), onAnswer: payment)
    }
  }
}
