import MoaiFlowRunner
import Testing

@Suite struct LandingQueueTests {
  /// Slots 1 to 3 have built a, b and c on top of each other. Slot 4 is outside the window.
  private func filledQueue() -> LandingQueue {
    let queue = LandingQueue(window: 3)
    for slot in 1...4 { queue.join(slot) }
    for (slot, base, candidate) in [(1, "tip", "a"), (2, "a", "b"), (3, "b", "c")] {
      queue.begin(slot, on: base, isTip: slot == 1)
      #expect(queue.base(for: slot + 1) == nil)
      queue.publish(candidate, of: slot)
    }
    return queue
  }

  @Test("a landing restarts nothing, and moves the window")
  func landing() {
    let queue = filledQueue()
    queue.leave(1, landed: "a")
    #expect(queue.isFirst(2) && !queue.isSuperseded(2) && !queue.isSuperseded(3))
    #expect(queue.base(for: 4) == "c")
  }

  @Test("a failure restarts only the attempts behind it, without its commit")
  func failure() {
    let queue = filledQueue()
    queue.publish(nil, of: 2)
    #expect((1...3).map(queue.isSuperseded) == [false, false, true])
    #expect(queue.base(for: 3) == "a")
  }

  @Test("another runner's landing restarts all attempts")
  func movedTip() {
    let queue = filledQueue()
    queue.begin(1, on: "other", isTip: true)
    #expect(queue.isSuperseded(2) && queue.isSuperseded(3))
  }
}
