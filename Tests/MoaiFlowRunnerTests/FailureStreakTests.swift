import MoaiFlow
import Testing

@testable import MoaiFlowRunner

@Suite struct FailureStreakTests {
  private var streak = FailureStreak(of: "Codex")
  private var now = SuspendingClock.now

  private mutating func fail(_ cause: SharedPause.Cause, after seconds: Int = 60) -> FailureStreak.Verdict {
    now += .seconds(seconds)
    return streak.record(cause, error: "no", of: nil, at: now)
  }

  @Test("each pause doubles, and the ninth failure stops the run", arguments: [false, true])
  mutating func doubling(isOutage: Bool) {
    let verdicts = (0...8).map { _ in fail(isOutage ? .outage : .noResponse) }
    let pauses = [15, 30, 60, 120, 240, 480, 960, 1_920].map { FailureStreak.Verdict.pause(.seconds($0)) }
    #expect(verdicts == pauses + [.stop("Codex failed 9 times in a row: no")])
  }

  @Test("agents that are rejected together count once, and the third rejection stops the run")
  mutating func rejections() {
    let verdicts = [60, 0, 0, 60, 60].map { fail(.rejection, after: $0) }
    let first = FailureStreak.Verdict.pause(.seconds(15))
    #expect(verdicts.prefix(4) == [first, first, first, .pause(.seconds(30))])
    #expect("\(verdicts[4])".contains("the provider refuses"))
  }

  @Test("one task cannot pause the run for ever while other tasks succeed", arguments: [false, true])
  mutating func boundForEachTask(isOutage: Bool) {
    let verdicts = (0...8).map { _ in
      streak.end()
      return fail(isOutage ? .outage : .noResponse)
    }
    #expect(verdicts.count { $0 == .pause(.seconds(15)) } == (isOutage ? 9 : 8))
  }
}
