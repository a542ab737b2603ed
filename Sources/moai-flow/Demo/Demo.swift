import ArgumentParser
import Foundation
import MoaiFlow
import MoaiFlowClient
import MoaiFlowSQLite

/// `moai-flow demo`: the main job, live and checked.
struct Demo: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "demo", abstract: "Run a demo of agents sharing state through failures.",
    discussion: """
      Starts a hub on a free port and several agent processes that write concurrently. One agent runs in Python if \
      python3 has the moaiflow package.

      The hub is killed and restarted during the writes. One agent is disconnected, keeps writing and catches up. \
      Another does not respond to a full sync. Three agents write one document, and the hub merges two writes and \
      refuses a conflict. A person approves two changes, of which one has gone stale. \
      Workers share tasks while one is killed and one stalls. Agents then \
      hold a weighted vote, a vote that times out, and a vote on a value that has changed.

      Finally, the demo compares every total with the agents' own records of their writes, and exits with 1 if a total \
      differs.

      With --engine nats, three hubs store the swarm on three NATS JetStream servers. One server and one hub are \
      killed while agents write. This requires libnats, and nats-server on the PATH.

      Example:
        moai-flow demo --agents 8 --seconds 5
      """,
    subcommands: [DemoRun.self])

  @Option(help: "The number of agent processes that write concurrently.")
  var agents = 6

  @Option(help: "How long the agents write, in seconds.")
  var seconds = 3.0

  @Flag(help: "Leave the hub running, and suggest commands to try.")
  var keep = false

  enum Engine: String, ExpressibleByArgument, CaseIterable { case sqlite, nats }

  @Option(help: "The storage engine: sqlite, or nats for a cluster of hubs.")
  var engine = Engine.sqlite

  func validate() throws {
    try refuse(
      "--agents", "--seconds", "--keep", "--engine", if: CommandLine.arguments.contains("run"), "on 'demo run'")
    guard (2...64).contains(agents) else { throw ValidationError("--agents must be between 2 and 64") }
    guard (0.5...600).contains(seconds) else { throw ValidationError("--seconds must be between 0.5 and 600") }
    guard engine == .sqlite || !keep else {
      throw ValidationError(
        "--keep cannot be combined with --engine nats; to run a cluster that you can keep, see docs/operate/Cluster.md")
    }
  }

  func run() async throws {
    let folder = FileManager.default.temporaryDirectory
      .appendingPathComponent("moai-flow-demo-\(UInt32.random(in: .min ... .max))").path
    let stage = DemoStage()
    let start = ContinuousClock.now
    let ledger = DemoLedger()
    do {
      try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
      if engine == .nats {
        stage.title("a cluster of three hubs, every total checked at the end", folder: folder)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try await DemoCluster(agents: agents, seconds: seconds, folder: folder).run(stage, ledger)
        if !ledger.report(on: stage, after: start.duration(to: .now)) { throw ExitCode.failure }
        return
      }
      let hub = try DemoHub(folder: folder + "/swarm")
      stage.title("agents as processes, one hub, every total checked at the end", folder: folder)
      stage.note("hub \(hub.url)")
      try await DemoWriters(agents: agents, seconds: seconds, folder: folder).run(on: hub, stage, ledger)
      try await DemoUseCases().run(on: try HubClient(hub.url).swarm(), stage, ledger)
      try await DemoDocuments().run(on: hub, stage, ledger)
      try await DemoApprovals().run(on: hub, stage, ledger)
      try DemoStrategies().run(stage, ledger)
      try await DemoWork().run(on: hub, stage, ledger)
      try await DemoVotes().run(on: hub, stage, ledger)
      try await DemoSync().run(on: hub, stage, ledger)
      try await audit(hub, folder + "/swarm", ledger)
      let isRight = ledger.report(on: stage, after: start.duration(to: .now))
      finish(hub, folder, stage)
      if !isRight { throw ExitCode.failure }
    } catch let exit as ExitCode {
      throw exit
    } catch {
      stage.failure("\(error)")
      throw ExitCode(3)
    }
  }

  /// The journal that the hub leaves behind, from its first entry to its last.
  private func audit(_ hub: DemoHub, _ folder: String, _ ledger: DemoLedger) async throws {
    ledger.check("hub: exit code after SIGTERM", Int(hub.terminate()), equals: 0)
    let store = try await SQLiteStore(readingFrom: folder)
    let problems = await JournalAudit(of: try await store.open(.default)).problems
    try await store.close()
    ledger.check("journal: damaged entries or checkpoints", problems.count, equals: 0)
    if keep { try hub.restart() }
  }

  private func finish(_ hub: DemoHub, _ folder: String, _ stage: DemoStage) {
    guard keep else {
      try? FileManager.default.removeItem(atPath: folder)
      return
    }
    hub.keep()
    let state = "\(hub.url)/v1/swarms/default"
    stage.hints([
      "open \(hub.url)/ in a browser to see the dashboard",
      "curl '\(state)/state?include=value&limit=5'",
      "curl \(state)/state/demo%2Flimits/explain",
      "curl -X POST \(state)/state/demo%2Frequests/ops -H 'Content-Type: application/json' \\",
      "  -d '{\"agent_id\": \"you\", \"ops\": [{\"op\": \"increment\", \"by\": 1}]}'",
      "curl -N '\(state)/changes?since=head' -H 'Accept: text/event-stream'",
      "moai-flow log --follow --hub \(hub.url)",
      "kill \(hub.id); rm -r \(folder)   # when you are done",
    ])
  }
}
