import MoaiCRDT
import MoaiFlow
import MoaiFlowClient

/// An agent puts two changes to a person. One applies after an edit elsewhere, and the other has gone stale.
struct DemoApprovals {
  private static let key = "demo/invoices"

  func run(on hub: DemoHub, _ stage: DemoStage, _ ledger: DemoLedger) async throws {
    stage.scene("Approvals: a person approves an agent's changes while another agent edits")
    let swarm = try HubClient(hub.url).swarm()
    let ada = try swarm.join(as: "ada")
    try await ada.state.merge(Self.key, ["rent": ["amount": 900], "paper": ["amount": 10], "notes": []], base: nil)
    var questions: [QuestionID] = []
    for invoice in ["rent", "paper"] {
      let payment = try await ada.state.prepare { tx in
        let amount = try await tx.read(Self.key, path: "/\(invoice)/amount")
        try await tx.set(Self.key, path: "/\(invoice)/paid", to: amount ?? 0)
      }
      let question = Question("Pay the \(invoice)?", choices: ["yes", "no"])
      questions.append(try await ada.questions.ask(question, onAnswer: ["yes": payment]).id)
    }
    stage.line("ada", "asks to pay the rent (900) and the paper (10)")
    try await swarm.join(as: "bob").state.edit(
      Self.key, [.append("new supplier", to: "/notes"), .set("/paper/amount", to: 9_000, old: 10)])
    stage.line("bob", "adds a note, and raises the paper to 9000")

    var applied: [StateValue] = []
    for question in questions {
      guard let preview = try await swarm.questions.changes(of: question).first else {
        throw DemoFailure("the hub shows no change for question \(question)")
      }
      let diff = preview.keys.flatMap(\.diff).map { "\($0.path) = \(DemoLedger.text($0.new))" }
      stage.line("pat sees", preview.applies ? diff.joined(separator: ", ") : "stale: the amount has changed")
      let ended = try await swarm.join(as: "pat").questions.answer(question, "yes", changeHash: preview.hash)
      stage.line("pat approves", ended.end?.isApplied == true ? "applied" : "nothing is written")
      applied.append(.bool(ended.end?.isApplied == true))
    }
    ledger.check("approvals: applied (rent, paper)", .array(applied), equals: [true, false])
    let expected: StateValue = [
      "rent": ["amount": 900, "paid": 900], "paper": ["amount": 9_000], "notes": ["new supplier"],
    ]
    let stored = try await swarm.state.read(Self.key)?.value
    ledger.check("approvals: only the rent is paid", isTrue: stored == expected, "900")
  }
}
