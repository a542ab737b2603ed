import MoaiFlow

/// Measures how the CPU time of edits and resolutions grows with their number, and with the document around them.
struct EditGrowthBench {
  private struct Item: Codable, Identifiable {
    var id: Int
    var text = "some words"
  }

  private struct Board: Codable {
    var title = ""
    var items: [Item] = []
    @Summed var tokens = 0
  }

  func run() async throws -> [BenchRow] {
    var rounds: [[BenchRow]] = []
    for _ in 0..<3 {
      rounds.append(
        try await rows("quick edits of two writers", sizes: (BenchSize.of(400), BenchSize.of(4_000)), burst)
          + rows("1,000 edits of a title, by items", sizes: (BenchSize.of(100), BenchSize.of(10_000)), titleEdits)
          + rows("concurrent versions", sizes: (BenchSize.of(2_000), BenchSize.of(20_000)), resolution))
    }
    return BenchRounds.medians(of: rounds)
  }

  private func rows(_ name: String, sizes: (small: Int, large: Int), _ measure: (Int) async throws -> Double)
    async throws -> [BenchRow]
  {
    let small = try await measure(sizes.small)
    let large = try await measure(sizes.large)
    return [
      BenchRow("growth", "\(name): small (\(sizes.small))", "ms", small * 1e3),
      BenchRow("growth", "\(name): large (\(sizes.large))", "ms", large * 1e3),
      BenchRow("growth", "\(name): large against small", "times", large / small),
    ]
  }

  private func burst(of count: Int) async throws -> Double {
    let swarm = try await Swarm.open(in: InMemoryStore())
    let mine = try await swarm.join(as: "ann").state.shared("board", initial: Board())
    let theirs = try await swarm.join(as: "ben").state.shared("board", initial: Board())
    let start = BenchTime.processSeconds
    for _ in 0..<count {
      for board in [mine, theirs] { try board.edit { $0.tokens += 1 } }
    }
    for board in [mine, theirs, mine] { try await board.flush() }
    let seconds = BenchTime.processSeconds - start
    try BenchFailure.check(mine.value.tokens, is: 2 * count, "the sum")
    try await swarm.close()
    return seconds
  }

  private func titleEdits(beside items: Int) async throws -> Double {
    let swarm = try await Swarm.open(in: InMemoryStore())
    let state = try await swarm.join(as: "ann").state
    let board = try await state.shared("board", initial: Board(items: (0..<items).map { Item(id: $0) }))
    // The first edit converts the whole document, as opening it does.
    try board.edit(\.title) { $0 = "first" }
    try await board.flush()
    let count = BenchSize.of(1_000)
    let start = BenchTime.processSeconds
    for number in 1...count {
      try board.edit(\.title) { $0 = "title \(number)" }
      try await board.flush()
    }
    let seconds = BenchTime.processSeconds - start
    try BenchFailure.check(try await state.read("board", as: Board.self)?.title, is: "title \(count)", "the title")
    try await swarm.close()
    return seconds
  }

  private func resolution(of count: Int) throws -> Double {
    let versions = try (0..<count).map { index in
      try StateVersion(
        key: "key", value: StateValue(index), version: 1, timestamp: Timestamp(milliseconds: 0),
        agent: "agent-\(index)")
    }
    let start = BenchTime.processSeconds
    let resolved = try ConflictResolver(strategy: .vector).resolve(versions).version
    let seconds = BenchTime.processSeconds - start
    try BenchFailure.check(resolved.siblings.count, is: count - 1, "the siblings")
    return seconds
  }
}
