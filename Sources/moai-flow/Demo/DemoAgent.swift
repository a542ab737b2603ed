import ArgumentParser
import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowSQLite

/// One agent of the demo, in a process of its own. It prints what it knows it did, as JSON.
struct DemoAgent: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "demo-agent", abstract: "Run one agent of the demo.", shouldDisplay: false)

  enum Part: String, ExpressibleByArgument {
    /// Writes a counter, a set, a map and registers until the time is over.
    case write
    /// Is cut off: edits copies with a store, and comes back.
    case away
    /// Answers a full sync with what `--answer` says; without it, never.
    case session
    /// Takes tasks and does them until there are none.
    case work
    /// Takes a task and never does it.
    case hold
    /// Takes a task, stops itself, and goes on with it when somebody lets it.
    case stall
    /// Votes as `--answer` says.
    case vote
  }

  @Option var hub: String
  @Option(name: .customLong("as")) var name: String
  @Option var part: Part
  @Option var seconds = 1.0
  @Option var folder: String?
  @Option var answer: String?

  func run() async throws {
    let client = try HubClient(hub)
    let books: StateValue =
      switch part {
      case .write: try await write(as: client.swarm().join(as: name))
      case .away: try await beAway(client)
      case .session: try await listen(client.swarm().join(as: name))
      case .work: try await DemoWorker(member: client.swarm().join(as: name), pause: .seconds(seconds / 50)).work()
      case .hold: try await DemoWorker(member: client.swarm().join(as: name)).hold()
      case .vote:
        try await DemoVoter(member: client.swarm().join(as: name)).vote(try answer.map { try JSONParser().parse($0) })
      case .stall: try await DemoWorker(member: client.swarm().join(as: name)).stall()
      }
    try Terminal.write(JSONWriter.text(books))
  }

  private func write(as member: HubMember) async throws -> StateValue {
    let end = ContinuousClock.now + .seconds(seconds)
    var (increments, writes): (Int64, Int64) = (0, 0)
    var added: [StateValue] = []
    var (field, own): (StateValue, StateValue) = (.null, .null)
    var round: Int64 = 0
    while ContinuousClock.now < end {
      round += 1
      switch round % 4 {
      case 0:
        try await member.state.increment("demo/requests")
        increments += 1
      case 1:
        let element = StateValue("\(name)-task-\(round)")
        try await member.state.add(element, to: "demo/tasks")
        added.append(element)
      case 2:
        try await member.state.put(.int(round), field: name, in: "demo/config")
        field = .int(round)
      default:
        try await member.state.set("demo/status/\(name)", to: .int(round))
        own = .int(round)
      }
      writes += 1
    }
    return [
      "agent": StateValue(name), "increments": .int(increments), "added": .array(added), "field": field, "own": own,
      "writes": .int(writes),
    ]
  }

  /// Edits two copies with stores without a hub for a while, and then reconnects.
  private func beAway(_ client: HubClient) async throws -> StateValue {
    guard let folder else { throw Failure(.usage, "--folder is missing") }
    func open(through client: HubClient) async throws -> (SynchronizedCopy<Int>, SynchronizedCopy<Set<StateValue>>) {
      let state = try client.swarm().join(as: name).state
      return (
        try await state.copy(
          of: "demo/requests", as: Int.self, store: SQLiteReplicaStore(folder: folder + "/requests")),
        try await state.copy(
          of: "demo/offline", as: Set<StateValue>.self, store: SQLiteReplicaStore(folder: folder + "/offline"))
      )
    }
    // A client whose token function fails sends nothing, as if the network were down.
    let offline = try HubClient(hub, token: { throw SwarmError.unreachable("the agent is offline") })
    var (requests, elements) = try await open(through: offline)
    let end = ContinuousClock.now + .seconds(seconds)
    var written = 0
    // A copy holds at most 10,000 unsent edits.
    while ContinuousClock.now < end, written < 5_000 {
      let element = StateValue("\(name)-offline-\(written)")
      try await requests.edit { $0 += 1 }
      try await elements.edit { $0.insert(element) }
      written += 1
      try await Task.sleep(for: .milliseconds(5))
    }
    try await requests.close()
    try await elements.close()

    (requests, elements) = try await open(through: client)
    try await requests.flush()
    try await elements.flush()
    // Nobody else writes this key.
    let (own, there) = (try await elements.value, try await client.swarm().state.read("demo/offline")?.value)
    let refused = await requests.refusedEdits.count + elements.refusedEdits.count
    let waiting = requests.status.pendingEdits + elements.status.pendingEdits
    try await requests.close()
    try await elements.close()
    return [
      "agent": StateValue(name), "increments": .int(Int64(written)), "waiting": .int(Int64(waiting)),
      "refused": .int(Int64(refused)), "bytes_sent": .int(Int64(client.traffic.sent)),
      "bytes_received": .int(Int64(client.traffic.received)), "equal": .bool(own == Set(there?.arrayValue ?? [])),
    ]
  }

  private func listen(_ member: HubMember) async throws -> StateValue {
    let given = try answer.map { try JSONParser().parse($0) }
    try await member.listen { message in
      guard case .stateRequest(let request) = message else { return nil }
      // Before the sync that counts, everybody only says that it is there.
      guard request.key.description == "demo/plan" else { return .state(SyncResponse(base: nil, .nothing)) }
      guard let given else {
        try await Task.sleep(for: .seconds(60))
        return nil
      }
      let base = given["base"]?.stringValue.flatMap { Cursor($0) }.map { RevisionReference.cursor($0) }
      if let value = given["value"] { return .state(SyncResponse(base: base, .value(value))) }
      if let operations = given["ops"] {
        return .state(SyncResponse(base: base, .operations(try StateOperation.list(json: operations))))
      }
      return .state(SyncResponse(base: nil, .nothing))
    }
    return .null
  }
}
