import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite struct TimeoutTests {
  @Test("a timeout counts from its creation, even if its timer task starts late")
  func countsFromCreation() async throws {
    // The clock usually advances before the timer task starts. The repetitions make that all but certain.
    for _ in 0..<100 {
      let clock = ManualClock()
      let timeout = Timeout(.seconds(5), clock)
      defer { timeout.end() }
      clock.advance(by: .seconds(5))
      try await eventually { timeout.isOver || clock.sleepers > 0 }
      try #require(timeout.isOver)
    }
  }
}
