import MoaiCRDT

@testable import MoaiFlow

extension EventfulSwarm {
  /// A swarm with each action of entry version 15. One task is completed, and one is cancelled.
  init(taskQuestions: Void) throws {
    self.init(harness: CoreHarness())
    apply(.agent(.register(ann, AgentProfile.Change())))
    for isCancelled in [false, true] {
      let task = TaskID(epoch: epoch, revision: next)
      apply(.task(.create(TaskSpecification(payload: 1)), epoch))
      let token = LeaseToken(task: task, epoch: epoch, revision: next)
      apply(.task(.take(task, leaseMilliseconds: 60_000), epoch))
      var question = Question("Pay?", choices: ["yes", "no"])
      question.task = task
      apply(.question(.ask(question, writes: []), epoch))
      var proposal = ProposalSpecification("pay")
      proposal.task = task
      apply(.consensus(.propose(proposal, writes: [], proposed: nil), epoch))
      question.name = "first"
      let named = QuestionID(epoch: epoch, revision: next)
      apply(.question(.ask(question, writes: []), epoch))
      if isCancelled {
        apply(.task(.cancel(task), epoch))
        continue
      }
      apply(.question(.answer(named, "yes"), epoch), by: "pat")
      apply(action: .questionPrune(endedBy: 1 << 50))
      question.name = "last"
      let terms = WriteTerms(question: PlannedQuestion(question: question, writes: [], changes: []))
      apply(.task(.complete(token, result: 1, writes: [], messages: []), epoch), terms: terms)
    }
    apply(action: .failedBound(try StateKey("stock"), try DocumentPath(checking: "/n"), current: 2))
  }
}
