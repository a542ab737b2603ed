import Testing

@testable import MoaiFlowHub

@Suite struct SwarmLifecycleTests {
  @Test("each caller gets one reply, each deadline fires, and a closed swarm leaves nothing behind")
  func anyOrder() {
    for seed in UInt64(0)..<150 {
      var simulation = LifecycleSimulation(seed: seed)
      simulation.run(steps: 400)
      simulation.settle()
      #expect(simulation.waitingCallers == 0, "seed \(seed)")
      #expect(simulation.deadlines.isEmpty, "seed \(seed)")
      simulation.closeEverything()
      #expect(simulation.names.allSatisfy(simulation.lifecycle.isClosed), "seed \(seed)")
    }
  }

  @Test func aHubCanStopAtAnyMoment() {
    for seed in UInt64(0)..<150 {
      var simulation = LifecycleSimulation(seed: seed)
      simulation.run(steps: Int(seed))
      simulation.stop()
      simulation.run(steps: 20)
      simulation.drain()
      #expect(simulation.waitingCallers == 0, "seed \(seed)")
    }
  }

  @Test func aSeedReplaysItsRun() {
    var (first, second) = (LifecycleSimulation(seed: 7), LifecycleSimulation(seed: 7))
    first.run(steps: 400)
    second.run(steps: 400)
    #expect(first.trace == second.trace && first.trace.count > 10)
  }
}
