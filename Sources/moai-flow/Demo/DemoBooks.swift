import MoaiCRDT
import MoaiFlow
import MoaiFlowClient

/// What writing agents know they wrote.
struct DemoBooks {
  let writers: [StateValue]
  /// Of one that wrote the same counter while it was cut off.
  var traveller: StateValue?

  /// Compares a swarm with it.
  ///
  /// - Parameter place: where the swarm was asked, if at several.
  func check(_ swarm: HubSwarm, at place: String = "", _ ledger: DemoLedger) async throws {
    let increments = (writers + [traveller].compactMap { $0 }).reduce(0) { $0 + ($1["increments"]?.number ?? 0) }
    // A key is absent if no writer chose it, which happens in a short run on a busy machine.
    ledger.check(
      "\(place)counter: sum of all increments", try await swarm.state.read("demo/requests")?.value ?? 0,
      equals: .int(Int64(increments)))
    let added = writers.flatMap { $0["added"]?.arrayValue ?? [] }.sorted()
    let tasks = try await swarm.state.read("demo/tasks")?.value ?? .array([])
    ledger.check("\(place)set: every element added", tasks.arrayValue?.count ?? 0, equals: added.count)
    ledger.check(
      "\(place)set: elements match", isTrue: tasks == .array(added), tasks == .array(added) ? "equal" : "different")
    var (lostFields, lostRegisters) = (0, 0)
    let config = try await swarm.state.read("demo/config")?.value
    for book in writers {
      guard let name = book["agent"]?.stringValue else { continue }
      if let field = book["field"], !field.isNull, config?[name] != field { lostFields += 1 }
      guard let own = book["own"], !own.isNull else { continue }
      if try await swarm.state.read("demo/status/\(name)")?.value != own { lostRegisters += 1 }
    }
    ledger.check("\(place)map: fields with a lost write", lostFields, equals: 0)
    ledger.check("\(place)registers with a lost write", lostRegisters, equals: 0)
  }
}
