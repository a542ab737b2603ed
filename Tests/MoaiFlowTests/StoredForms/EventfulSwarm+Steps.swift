import MoaiCRDT

@testable import MoaiFlow

extension EventfulSwarm {
  /// A swarm with each kind of step and wait. It ends with a suspended task.
  init(steps: Void) throws {
    self.init(harness: CoreHarness())
    apply(.agent(.register(ann, AgentProfile.Change())))
    let proposal = ProposalID(epoch: epoch, revision: next)
    apply(.consensus(.propose(ProposalSpecification("publish"), writes: [], proposed: nil), epoch))
    let task = TaskID(epoch: epoch, revision: next)
    var token = LeaseToken(task: task, epoch: epoch, revision: next)
    apply(.task(.begin(TaskSpecification(payload: 1), leaseMilliseconds: 60_000), epoch))
    func terms(_ step: TaskEffects.Step?, adding count: Int = 0) -> WriteTerms {
      var effects = TaskEffects(tasks: Array(repeating: TaskSpecification(payload: 2), count: count), step: step)
      effects?.epoch = Epoch(0xE)
      return WriteTerms(effects: effects)
    }
    for name in ["plan", "plan", "draft"] {
      apply(.task(.write(token, []), epoch), terms: terms(.init(name: name, value: ["a"], milliseconds: 5)))
    }
    apply(.task(.fail(token, reason: "broken", retry: false, afterMilliseconds: 0, detail: "line 1"), epoch))
    let revision = harness.core.revision
    apply(.task(.change(task, TaskSpecification(payload: 1), since: revision, forgetting: "draft"), epoch))
    apply(.task(.requeue(task, forgetting: "plan"), epoch))
    token = LeaseToken(task: task, epoch: epoch, revision: next)
    apply(.task(.take(task, leaseMilliseconds: 60_000), epoch))
    apply(.task(.write(token, []), epoch), terms: terms(.init(name: "plan", value: ["b"])))
    let children = (0..<2).map { TaskID(epoch: epoch, revision: next, index: $0) }
    apply(.task(.write(token, []), epoch), terms: terms(.init(name: "children", value: nil), adding: 2))
    apply(.task(.wait(token, step: "all", .tasks(children, atLeast: 1, afterMilliseconds: 900_000)), epoch))
    apply(.task(.wait(token, step: "nap", .sleep(milliseconds: 900_000)), epoch))
    apply(.task(.wait(token, step: "vote", .proposal(proposal)), epoch))
    apply(.task(.suspend(token, waits: ["all", "nap", "vote"]), epoch))
    let child = LeaseToken(task: children[0], epoch: epoch, revision: next)
    apply(.task(.take(children[0], leaseMilliseconds: 60_000), epoch))
    apply(.task(.release(child, afterMilliseconds: 900_000), epoch))
    apply(.state(.write([])), terms: terms(nil, adding: 1))
  }

  /// A swarm with a step that has handled another one's error.
  init(handledErrors: Void) throws {
    self.init(harness: CoreHarness())
    let token = LeaseToken(task: TaskID(epoch: epoch, revision: next), epoch: epoch, revision: next)
    apply(.task(.begin(TaskSpecification(payload: 1), leaseMilliseconds: 60_000), epoch))
    let effects = TaskEffects(step: .init(name: "refund", value: 1, handles: ["book"]), tasks: [])
    apply(.task(.write(token, []), epoch), terms: WriteTerms(effects: effects))
  }
}
