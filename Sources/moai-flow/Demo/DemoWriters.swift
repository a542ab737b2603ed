import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient

/// Processes that write at once, in two languages, while one agent is cut off and the hub is killed.
struct DemoWriters {
  let agents: Int
  let seconds: Double
  let folder: String

  func run(on hub: DemoHub, _ stage: DemoStage, _ ledger: DemoLedger) async throws {
    stage.scene("\(agents) processes write concurrently; the hub is killed midway")
    let start = ContinuousClock.now
    var writers = try (1...agents).map { number in
      try DemoProcess("agent-\(number)", ["--part", "write", "--hub", hub.url, "--seconds", "\(seconds)"])
    }
    if let python = try DemoPython.writer(hub: hub.url, seconds: seconds) {
      writers.append(python)
      stage.line("written in Python", python.name)
    } else {
      stage.note("the Python client is not installed, so all agents run in Swift")
    }
    let away = try DemoProcess(
      "traveller",
      ["--part", "away", "--hub", hub.url, "--seconds", "\(seconds)", "--folder", folder + "/traveller"])
    try await Task.sleep(for: .seconds(seconds * 0.4))
    let moment = start.duration(to: .now)
    hub.killHard()
    let killed = ContinuousClock.now
    try hub.restart()
    stage.line(
      "hub: SIGKILL after", "\(moment.tenths) s, listening again \(killed.duration(to: .now).milliseconds) ms later")
    var books: [StateValue] = []
    for writer in writers { books.append(try await writer.result()) }
    let elapsed = start.duration(to: .now).seconds
    let writes = books.reduce(0) { $0 + ($1["writes"]?.number ?? 0) }
    stage.line("acknowledged, on disk", "\(writes.grouped) writes, \(Int(Double(writes) / elapsed).grouped)/s")
    let traveller = try await away.result()
    let swarm = try HubClient(hub.url).swarm()
    try await DemoBooks(writers: books, traveller: traveller).check(swarm, ledger)
    let offline = try await swarm.state.read("demo/offline")?.value
    ledger.check(
      "offline: its writes reached the hub", offline?.arrayValue?.count ?? 0,
      equals: traveller["increments"]?.number ?? -1)
    show(traveller, stage, ledger)
  }

  private func show(_ traveller: StateValue, _ stage: DemoStage, _ ledger: DemoLedger) {
    stage.scene("One agent went offline, kept writing, and reconnected")
    func number(_ name: String) -> Int { traveller[name]?.number ?? 0 }
    stage.line("written offline", "\((number("increments") * 2).grouped) writes")
    stage.line("sent after reconnecting", "\(number("bytes_sent").grouped) bytes")
    stage.line("received", "\(number("bytes_received").grouped) bytes")
    ledger.check("offline: copy matches the hub", isTrue: traveller["equal"] == true, "equal")
    ledger.check("offline: edits rejected", number("refused"), equals: 0)
    ledger.check("offline: edits still unsent", number("waiting"), equals: 0)
  }
}

extension StateValue {
  /// A whole number for counting.
  var number: Int? { if case .int(let number) = self { Int(number) } else { nil } }
}

extension Duration {
  var tenths: Double { (seconds * 10).rounded() / 10 }
}
