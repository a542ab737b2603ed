import MoaiFlowTesting
import Testing

@Suite struct RunnerSimulationTests {
  private static let seeds = sample(UInt64(1)...10_000)

  private func brokenRule(in world: inout RunnerWorld) -> String? {
    do { try world.run() } catch { return error.rule }
    return nil
  }

  @Test func guaranteesHoldUnderRandomCrashesAndStalls() throws {
    var crashPoints: Set<String> = []
    var landed = 0
    var squashed = 0
    var flakes = 0
    for seed in Self.seeds {
      var world = RunnerWorld(seed: seed)
      let rule = brokenRule(in: &world)
      try #require(rule == nil, "seed \(seed)")
      crashPoints.formUnion(world.crashPoints)
      landed += world.edits(of: world.tip).count
      squashed += world.squashed.count
      flakes += world.flakeCount
    }
    #expect(crashPoints.count == 27, "a runner must crash after each state of both machines: \(crashPoints.sorted())")
    #expect(landed > 2 * Self.seeds.count)
    #expect(min(squashed, flakes) > Self.seeds.count / 4)
  }

  @Test func guaranteesHoldWithACrashAfterEveryStep() throws {
    for seed in Self.seeds.prefix(6) {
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
    (.noSquashLookup, "a task lands at most once"),
    (.noDependencyLookup, "a task starts with its dependency's code"),
    (.submissionNotStored, "finished work needs no second turn"),
    (.noRerun, "one flaky failure costs no turn"),
    (.lockKept, "no agent works under the landing lock"),
    (.noPriority, "a task is overtaken at most twice"),
    (.blockedIgnored, "blocked work does not land"),
    (.noTaskCheck, "a task passes its own check"),
  ])
  func plantedBugIsFound(bug: RunnerWorld.Bug, rule: String) {
    let isFound = Self.seeds.contains { seed in
      var world = RunnerWorld(seed: seed, bug: bug)
      return brokenRule(in: &world) == rule
    }
    #expect(isFound)
  }
}
