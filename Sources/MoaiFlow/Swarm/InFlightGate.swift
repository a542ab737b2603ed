/// Something that an actor does once at a time, and for whose end others of its callers may wait.
final class InFlightGate {
  private(set) var isTaken = false
  private var waiting: [CheckedContinuation<Void, Never>] = []

  func begin() { isTaken = true }

  func end() {
    isTaken = false
    for waiter in waiting { waiter.resume() }
    waiting = []
  }

  /// Returns when nobody is at it.
  func over(isolation: isolated (any Actor)? = #isolation) async {
    while isTaken { await withCheckedContinuation { waiting.append($0) } }
  }
}
