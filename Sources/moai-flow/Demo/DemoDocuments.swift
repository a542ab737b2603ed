import MoaiCRDT
import MoaiFlow
import MoaiFlowClient

/// Three agents write one document from the same base. Two writes merge, and the third is refused and then settled.
struct DemoDocuments {
  private static let key = "demo/launch"

  func run(on hub: DemoHub, _ stage: DemoStage, _ ledger: DemoLedger) async throws {
    stage.scene("Documents: three agents write whole copies of one document at once")
    let swarm = try HubClient(hub.url).swarm()
    let first = release(port: 80, steps: ["build"], notes: "# Notes\n")
    let base = try await swarm.join(as: "planner").state.merge(Self.key, first, base: nil).document?.base
    show(first, as: "all three read", stage)

    stage.line("ada", "sets the port to 443, adds \"test\" and a note")
    let adas = release(port: 443, steps: ["build", "test"], notes: "# Notes\nUse TLS.\n")
    try await swarm.join(as: "ada").state.merge(Self.key, adas, base: base)
    stage.line("bob", "sets the host, adds \"ship\" and a note")
    let bobs = release(host: "api", port: 80, steps: ["build", "ship"], notes: "# Notes\nShip Monday.\n")
    try await swarm.join(as: "bob").state.merge(Self.key, bobs, base: base)
    let notes = "# Notes\nUse TLS.\nShip Monday.\n"
    let merged = release(host: "api", port: 443, steps: ["build", "test", "ship"], notes: notes)
    show(try await swarm.state.read(Self.key)?.value, as: "merged", stage)

    stage.line("cy", "sets the port to 8080, adds \"lint\"")
    let cy = try swarm.join(as: "cy").state
    let refused = try await refusal(of: release(port: 8_080, steps: ["lint", "build"], notes: "# Notes\n"), base, cy)
    for conflict in refused.conflicts { stage.line("refused", conflict.description) }
    let afterRefusal = try await swarm.state.read(Self.key)?.value
    ledger.check("documents: merged, and kept after a refusal", isTrue: afterRefusal == merged, "3 fields")
    ledger.check(
      "documents: conflicts", .array(refused.conflicts.map { StateValue("\($0.path)") }), equals: ["/server/port"])

    guard let id = refused.id else { throw DemoFailure("the hub did not keep the refused write") }
    try await cy.settle(id, .prefer(.stored))
    let steps = try await swarm.state.read(Self.key)?.value["steps"]
    stage.line("cy keeps ada's port; steps", DemoLedger.text(steps))
    ledger.check("documents: steps after settling (4 agents)", steps?.arrayValue?.count ?? 0, equals: 4)
  }

  private func release(host: StateValue = "local", port: StateValue, steps: StateValue, notes: String) -> StateValue {
    ["server": ["host": host, "port": port], "steps": steps, "notes": StateValue(notes)]
  }

  private func show(_ document: StateValue?, as label: String, _ stage: DemoStage) {
    for field in ["server", "steps", "notes"] as [UTF8String] {
      stage.line("\(label): \(field)", DemoLedger.text(document?.objectValue?[field]))
    }
  }

  private func refusal(of value: StateValue, _ base: DocumentBase?, _ state: StateSynchronizer) async throws
    -> RefusedMerge
  {
    do throws(SwarmError) { try await state.merge(Self.key, value, base: base) } catch {
      guard case .refused(.document(.conflict(let refused))) = error else { throw error }
      return refused
    }
    throw DemoFailure("the hub accepted a write that replaces a change that its author had not seen")
  }
}
