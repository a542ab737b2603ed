import Testing

@Suite struct RunnerSimulationTests {
  private static let seeds = UInt64(1)...10_000

  private func brokenRule(in world: inout RunnerWorld) -> String? {
    do { try world.run() } catch { return error.rule }
    return nil
  }

  @Test func guaranteesHoldUnderRandomCrashesAndStalls() throws {
    var (crashPoints, landed) = (Set<String>(), 0)
    for seed in Self.seeds {
      var world = RunnerWorld(seed: seed)
      let rule = brokenRule(in: &world)
      try #require(rule == nil, "seed \(seed)")
      crashPoints.formUnion(world.crashPoints)
      landed += world.history.count - 1
    }
    #expect(crashPoints.count == 19, "a runner must crash after each kind of effect: \(crashPoints.sorted())")
    #expect(landed > 2 * Self.seeds.count)
  }

  @Test func guaranteesHoldWithACrashAfterEveryStep() throws {
    for seed in Self.seeds.prefix(20) {
      var undisturbed = RunnerWorld(seed: seed, faults: .crash(afterStep: 0))
      try undisturbed.run()
      for step in 1...undisturbed.step {
        var world = RunnerWorld(seed: seed, faults: .crash(afterStep: step))
        let rule = brokenRule(in: &world)
        try #require(rule == nil, "seed \(seed), crash after step \(step)")
      }
    }
  }

  @Test(arguments: [
    (RunnerWorld.Bug.noFence, "a completed task's result is its commit"),
    (.noTrailerLookup, "a task lands at most once"),
    (.checkOnWrongCommit, "every landed commit passed the check"),
    (.resetBeforeSave, "work is saved before it is overwritten"),
  ])
  func plantedBugIsFound(bug: RunnerWorld.Bug, rule: String) {
    let isFound = Self.seeds.prefix(1_000).contains { seed in
      var world = RunnerWorld(seed: seed, bug: bug)
      return brokenRule(in: &world) == rule
    }
    #expect(isFound)
  }
}
