/// Marks an actor operation as in progress across suspension points. Other callers can await its end.
///
/// Use it on one actor only. Check ``isTaken`` before ``begin()``, without suspending in between.
final class InFlightGate {
  private(set) var isTaken = false
  private var waiting: [CheckedContinuation<Void, Never>] = []

  func begin() { isTaken = true }

  func end() {
    isTaken = false
    for waiter in waiting { waiter.resume() }
    waiting = []
  }

  /// Returns when no operation is in progress.
  func over(isolation: isolated (any Actor)? = #isolation) async {
    while isTaken { await withCheckedContinuation { waiting.append($0) } }
  }
}
