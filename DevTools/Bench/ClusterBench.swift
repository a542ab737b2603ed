import MoaiCRDT
import MoaiFlow
import MoaiFlowNATS
import Synchronization

/// Durable writes into a swarm on servers of NATS, embedded and at a hub, beside puts into those servers' own key-value store.
///
/// They take many short turns, so that a disk that is slow for a while is so for both.
struct ClusterBench {
  private static let turns = BenchSize.of(11)
  /// Long beside what clients need to connect.
  private static let seconds = BenchSize.seconds(0.5)
  private static let many = 64
  private static let values = Atomic(0)

  /// Writes for a turn, and tells how many it made, and how many a second.
  private typealias Way = (_ writers: Int) async throws -> (count: Int, perSecond: Double)

  let servers: Int

  func run() async throws -> [BenchRow] {
    try await ClusterBenchServers.with(count: servers) { options, folder in
      let store = try await NATSStore.open(options)
      let swarm = try await Swarm.open(in: store)
      let bucket = try await ClusterBucket(options)
      defer { bucket.close() }
      if servers > 1 { try await bucket.leadHere(with: swarm.epoch) }
      var members: [SwarmMember] = []
      for writer in 0..<Self.many { members.append(try await swarm.join(as: "agent-\(writer)")) }
      let embedded = try await compare("a swarm", beside: bucket) { [members] writers in
        try await Self.turn(of: writers) { writer, number in
          try await members[writer].state.set("c\(writer)-\(number % 100)", to: StateValue(Self.value()))
        }
      }
      // Nobody follows the hub, as nobody does the bucket.
      try await swarm.close()
      try await store.close()
      let hub = try BenchServer.hub(folder, "--engine", options.servers[0])
      let served = try await compare("a hub", beside: bucket) { writers in
        let outcome = try Load(port: hub.port, clients: writers, seconds: Self.seconds) { writer, number in
          LoadConnection.request(
            "PUT", "/v1/swarms/default/state/c\(writer)-\(number % 100)",
            #"{"agent_id":"agent-\#(writer)","value":"\#(Self.value())"}"#)
        }.run()
        return (outcome.requests, outcome.perSecond)
      }
      hub.stop()
      let again = try await NATSStore.open(options)
      let head = try await again.open(.default).head()
      try await again.close()
      try BenchFailure.check(Int(head), is: embedded.writes + served.writes, "cluster, entries")
      return embedded.rows + served.rows
    }
  }

  /// Medians of the turns.
  private func compare(
    _ name: String, beside bucket: ClusterBucket, _ way: Way
  ) async throws -> (rows: [BenchRow], writes: Int) {
    var writes = 0
    var turns: [[BenchRow]] = []
    func row(_ what: String, _ unit: String, _ value: Double, target: String = "") -> BenchRow {
      BenchRow("cluster", "\(servers) server\(servers == 1 ? "" : "s"): \(what)", unit, value, target: target)
    }
    func rates(_ writers: Int) async throws -> (puts: Double, writes: Double) {
      let puts = try await Self.turn(of: writers) { try await bucket.put("c\($0).\($1 % 100)", Self.value()) }
      let own = try await way(writers)
      writes += own.count
      return (puts.perSecond, own.perSecond)
    }
    for _ in 0..<Self.turns {
      let (one, many) = (try await rates(1), try await rates(Self.many))
      turns.append([
        row("the key-value store, 1 writer", "puts/s", one.puts), row("\(name), 1 writer", "writes/s", one.writes),
        row("\(name), 1 writer, beside the store", "×", one.writes / one.puts, target: "≥ 0.8"),
        row("\(name), \(Self.many) writers", "writes/s", many.writes),
        row("\(name), \(Self.many) writers, beside 1 of the store", "×", many.writes / one.puts, target: "≥ 10"),
        row("\(name), \(Self.many) writers, beside as many of the store", "×", many.writes / many.puts),
      ])
    }
    return (BenchRounds.medians(of: turns), writes)
  }

  /// Each is another one, so that each write changes its key.
  private static func value() -> String { BenchKeys.value(values.add(1, ordering: .relaxed).newValue) }

  /// Writers at once, each of whom waits for its answer before it writes again.
  private static func turn(
    of writers: Int, _ write: @escaping @Sendable (_ writer: Int, _ number: Int) async throws -> Void
  ) async throws -> (count: Int, perSecond: Double) {
    let start = ContinuousClock.now
    let count = try await withThrowingTaskGroup(of: Int.self) { group in
      for writer in 0..<writers {
        group.addTask {
          var number = 0
          repeat {
            try await write(writer, number)
            number += 1
          } while ContinuousClock.now - start < .seconds(seconds)
          return number
        }
      }
      return try await group.reduce(0, +)
    }
    return (count, Double(count) / (ContinuousClock.now - start).seconds)
  }
}
