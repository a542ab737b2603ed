import MoaiCRDT
import MoaiFlow
import MoaiFlowNATS

/// What a second program on the same servers of NATS waits for: a swarm of many keys, one that others are writing, and a single write.
struct ClusterReaderBench {
  private static let keys = BenchSize.of(1_000_000)
  private static let entries = (writers: BenchSize.of(1_000), each: BenchSize.of(1_000))
  private static let clock = ContinuousClock()

  func run() async throws -> [BenchRow] {
    try await ClusterBenchServers.with { options, _ in
      let (here, there) = (try await NATSStore.open(options), try await NATSStore.open(options))
      let bucket = try await ClusterBucket(options)
      defer { bucket.close() }
      var swarm = try await Swarm.open(in: here)
      try await swarm.fill(0..<Self.keys) { "value-\($0)" }
      let written = try await swarm.status()
      try await swarm.close()
      let (ofKeys, other) = try await open(there)
      let found = try await other.status()
      try BenchFailure.check(found.keys, is: Self.keys, "cluster, keys")
      try BenchFailure.check(found.chain, is: written.chain, "cluster, chain hash")
      try await other.close()
      swarm = try await Swarm.open(in: here)
      let amidst = try await openAmidstEntries(of: swarm, in: there)
      let (seen, put) = try await see(swarm, amidst.swarm, bucket)
      for swarm in [swarm, amidst.swarm] { try await swarm.close() }
      for store in [here, there] { try await store.close() }
      return [
        BenchRow("cluster", "open \(Self.keys) live keys", "s", ofKeys, target: "≤ 5"),
        BenchRow(
          "cluster", "open them amidst \(Self.entries.writers * Self.entries.each) entries, while others write on", "s",
          amidst.seconds, target: "≤ 5"),
        BenchRow("cluster", "a write, until another program sees it", "ms", seen * 1_000),
        BenchRow("cluster", "the same beside a put into the servers' key-value store", "×", seen / put, target: "≤ 2"),
      ]
    }
  }

  private func open(_ store: any JournalStore) async throws -> (seconds: Double, swarm: Swarm) {
    let start = Self.clock.now
    let swarm = try await Swarm.open(in: store)
    return ((Self.clock.now - start).seconds, swarm)
  }

  /// Opens the swarm when half of the entries are written, and waits for the rest.
  private func openAmidstEntries(
    of swarm: Swarm, in store: any JournalStore
  ) async throws -> (seconds: Double, swarm: Swarm) {
    let half = try await swarm.status().revision + Revision(Self.entries.writers * Self.entries.each / 2)
    async let all: Void = write(into: swarm)
    _ = try await swarm.state.atLeast(.revision(half), within: .seconds(600)).read(BenchKeys.name(0))
    let head = try await swarm.status().revision
    let (seconds, other) = try await open(store)
    guard try await other.status().revision >= head else {
      throw BenchFailure(reason: "cluster: it opened an older state")
    }
    try await all
    let end = try await swarm.status()
    _ = try await other.state.atLeast(.revision(end.revision), within: .seconds(60)).read(BenchKeys.name(0))
    try BenchFailure.check(try await other.status().chain, is: end.chain, "cluster, chain hash after the entries")
    return (seconds, other)
  }

  private func write(into swarm: Swarm) async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      for writer in 0..<Self.entries.writers {
        let state = try await swarm.join(as: "writer-\(writer)").state
        group.addTask {
          for number in 0..<Self.entries.each {
            let key = BenchKeys.name((writer * Self.entries.each + number) % Self.keys)
            _ = try await state.set(key, to: .string(UTF8String(BenchKeys.value(number))))
          }
        }
      }
      try await group.waitForAll()
    }
  }

  /// Medians in seconds: from a write at one swarm until the other shows it, and of a put, in turn.
  private func see(_ here: Swarm, _ there: Swarm, _ bucket: ClusterBucket) async throws -> (seen: Double, put: Double) {
    let state = try await here.join(as: "writer").state
    var (seen, puts): ([Double], [Double]) = ([], [])
    for number in 0..<BenchSize.of(1_000, least: 3) {
      let next = try await here.status().revision + 1
      let start = Self.clock.now
      async let write: Void = { _ = try await state.set("seen", to: .int(Int64(number))) }()
      _ = try await there.state.atLeast(.revision(next), within: .seconds(10)).read("seen")
      seen.append((Self.clock.now - start).seconds)
      try await write
      let before = Self.clock.now
      try await bucket.put("seen", "\(number)")
      puts.append((Self.clock.now - before).seconds)
    }
    return (seen.median, puts.median)
  }
}
