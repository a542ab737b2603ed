import Logging
import MoaiFlow
import Testing

@testable import MoaiFlowHub

@Suite("swarms whose time is ahead of the clock")
struct TimesAheadTests {
  private let day: Int64 = 86_400_000

  @Test("§1.6 a hub warns of a swarm to which somebody wrote whose clock was ahead, and of no other")
  func warning() async throws {
    let clock = SwarmOptions().wallMilliseconds
    for (lead, isAhead) in [(2 * day, true), (1_000, false), (-day, false)] {
      let store = InMemoryStore(now: { clock() + lead }, newEpoch: { Epoch(1) })
      let swarms = HubSwarms(store: store, HubConfiguration(), logger: Logger(label: "test"))
      try await swarms.swarm(.default).join(as: "alice").state.increment("n")
      #expect(await swarms.warnOfTimes() == (isAhead ? [.default] : []), "\(lead) ms")
      #expect(await swarms.warnOfTimes().isEmpty, "once")
    }
  }

  @Test("the log hears of it again after an hour, and when it is worse, but not each second while it passes")
  func repetition() {
    var times = TimesAhead()
    let start = ContinuousClock.now
    func news(_ lead: Int64, after seconds: Int64) -> Bool {
      !times.news(of: [.default: lead], at: start + .seconds(seconds)).isEmpty
    }
    #expect(news(day, after: 0) && !news(day - 1_000, after: 1) && !news(day - 3_599_000, after: 3_599))
    #expect(news(day - 3_600_000, after: 3_600))
    #expect(news(2 * day, after: 3_601) && !news(2 * day - 1_000, after: 3_602))
    // Right again, and then wrong once more.
    #expect(!news(0, after: 3_603) && news(day, after: 3_604))
  }
}
