import Synchronization

/// One deadline for a sequence of waits, of which only one may be active at a time.
///
/// The timer starts at once. The owner must call ``end()``, or the timer's task lives until the deadline.
final class Timeout: Sendable {
  private struct State {
    var isOver = false
    var waiter: Waiter?
    var timer: Task<Void, Never>?
  }

  private let state = Mutex(State())

  /// - Parameter ended: called at the deadline, unless ``end()`` was called first.
  init(_ limit: Duration, _ clock: any Clock<Duration>, _ ended: @escaping @Sendable () -> Void = {}) {
    guard limit > .zero else {
      state.withLock { $0.isOver = true }
      ended()
      return
    }
    startTimer(limit, clock, ended)
  }

  private func startTimer(_ limit: Duration, _ clock: some Clock<Duration>, _ ended: @escaping @Sendable () -> Void) {
    // Read the clock here, because the task may start much later on a busy executor.
    let deadline = clock.now.advanced(by: limit)
    let timer = Task {
      do { try await clock.sleep(until: deadline, tolerance: nil) } catch { return }
      self.run(out: ended)
    }
    state.withLock { $0.timer = timer }
  }

  private func run(out ended: () -> Void) {
    let waiter = state.withLock { state in
      state.isOver = true
      return state.waiter
    }
    waiter?.end(.timedOut)
    ended()
  }

  var isOver: Bool { state.withLock { $0.isOver } }

  /// Suspends until `waiter` ends, and ends it with `.timedOut` at the deadline.
  func ending(of waiter: Waiter) async -> Waiter.Ending {
    let isOver = state.withLock { state in
      state.waiter = waiter
      return state.isOver
    }
    if isOver { waiter.end(.timedOut) }
    return await waiter.ending()
  }

  /// Cancels the timer.
  func end() { state.withLock { $0.timer }?.cancel() }
}
