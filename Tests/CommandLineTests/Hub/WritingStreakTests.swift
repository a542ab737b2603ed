import NIOCore
import Testing

@testable import MoaiFlowHub

/// Which writes the event loop takes to the servers itself (decision 0027).
struct WritingStreakTests {
  private var streak = WritingStreak()

  /// Whether a request that is answered at once goes on with a streak.
  private mutating func ask(
    at milliseconds: Int64, isWrite: Bool = true, bytes: Int = 100, succeeds: Bool = true
  ) -> Bool {
    let time = NIODeadline.uptimeNanoseconds(0) + .milliseconds(milliseconds)
    defer { streak.end(isWrite: isWrite, hasSucceeded: succeeds, of: time) }
    return streak.begin(isWrite: isWrite, bytes: bytes, at: time)
  }

  @Test("a streak begins with the second write, and ends with a pause")
  mutating func pause() {
    let found = [0, 1, 20, 40, 41].map { ask(at: $0) }
    #expect(found == [false, true, true, false, true])
  }

  @Test("a write that fails ends it")
  mutating func failure() {
    let found = [ask(at: 0), ask(at: 1, succeeds: false), ask(at: 2), ask(at: 3)]
    #expect(found == [false, true, false, true])
  }

  @Test("reads and long bodies are no part of it, and a read tells nothing of the servers")
  mutating func others() {
    let found = [
      ask(at: 0), ask(at: 1, bytes: WritingStreak.longestBody + 1), ask(at: 2, bytes: WritingStreak.longestBody),
      ask(at: 15, isWrite: false), ask(at: 30),
    ]
    #expect(found == [false, false, true, false, false])
  }

  @Test("no write is part of it while another request is answered")
  mutating func company() {
    _ = streak.begin(isWrite: false, bytes: 0, at: .uptimeNanoseconds(0))
    let beside = [ask(at: 0), ask(at: 1)]
    streak.end(isWrite: false, hasSucceeded: true, of: .uptimeNanoseconds(0))
    let alone = ask(at: 2)
    #expect(beside == [false, false] && alone)
  }
}
