import Foundation
import MoaiFlow
import MoaiFlowClient

/// Three hubs as one on three servers of NATS: agents write at all of them, while a hub and a server are killed.
struct DemoCluster {
  let agents: Int
  let seconds: Double
  let folder: String

  func run(_ stage: DemoStage, _ ledger: DemoLedger) async throws {
    let servers = try DemoServers(folder: folder + "/servers")
    defer { servers.terminate() }
    stage.note("servers \(servers.engine)")
    let hubs = try (1...3).map { try DemoHub(folder: "\(folder)/hub-\($0)", engine: servers.engine) }
    for hub in hubs { stage.note("hub \(hub.url)") }

    stage.scene("\(agents) processes write to three hubs; one hub and one server are killed")
    let start = ContinuousClock.now
    let writers = try (0..<agents).map { number in
      // Each begins at another hub, and knows all.
      let urls = (0..<3).map { hubs[(number + $0) % 3].url }.joined(separator: ",")
      return try DemoProcess("agent-\(number + 1)", ["--part", "write", "--hub", urls, "--seconds", "\(seconds)"])
    }
    func after(_ share: Double, _ what: String, _ body: () throws -> Void) async throws {
      try await Task.sleep(until: start + .seconds(seconds * share), clock: .continuous)
      try body()
      stage.line(what, "\(start.duration(to: .now).tenths) s after the start")
    }
    try await after(0.2, "hub 1: SIGKILL") { hubs[0].killHard() }
    try await after(0.4, "server 1: SIGKILL") { servers.killHard(0) }
    try await after(0.7, "both are restarted") {
      try servers.restart(0)
      try hubs[0].restart()
    }
    var books: [StateValue] = []
    for writer in writers { books.append(try await writer.result()) }
    let elapsed = start.duration(to: .now).seconds
    let writes = books.reduce(0) { $0 + ($1["writes"]?.number ?? 0) }
    stage.line("acknowledged, on two servers", "\(writes.grouped) writes, \(Int(Double(writes) / elapsed).grouped)/s")

    // What one of them has answered last, all have to know before they are compared.
    let swarms = try hubs.map { try HubClient($0.url).swarm() }
    var head: Revision = 0
    for swarm in swarms { head = max(head, try await swarm.status().revision) }
    for (number, swarm) in swarms.enumerated() {
      _ = try await swarm.answer(.status, atLeast: Freshness(atLeast: .revision(head), within: .seconds(30)))
      try await DemoBooks(writers: books).check(swarm, at: "hub \(number + 1): ", ledger)
    }
    for hub in hubs { ledger.check("hub: exit code after SIGTERM", Int(hub.terminate()), equals: 0) }
  }
}
