import Synchronization

/// Orders one runner's submissions, first come first served. Each can be checked on top of those ahead of it.
///
/// The queue only predicts the target's history. A wrong prediction costs a check, but cannot land an unchecked commit,
/// because a push is conditional on the candidate's parent.
package final class LandingQueue: Sendable {
  private struct Entry {
    let slot: Int
    /// The commit on which this attempt builds.
    var base: ObjectID?
    /// The commit on which the next attempt builds. Nil until that is known.
    var result: ObjectID?
  }

  private struct State {
    var entries: [Entry] = []
    var tip: ObjectID?

    /// Nil while an entry ahead has no result on its own expected base.
    func expectedBase(at position: Int) -> ObjectID? {
      var base = tip
      for entry in entries.prefix(position) {
        guard let expected = base, entry.base == expected else { return nil }
        base = entry.result
      }
      return base
    }
  }

  /// How many attempts are checked at once.
  private let window: Int
  private let state = Mutex(State())

  /// Signalled after each change.
  let wakeup: Wakeup

  package init(window: Int, wakeup: Wakeup = Wakeup()) {
    self.window = window
    self.wakeup = wakeup
  }

  /// With parallel checks, the attempts that are being checked or will land without a further check.
  var parallelCount: Int { window == 1 ? 0 : min(window, state.withLock { $0.entries.count }) }

  func contains(_ slot: Int) -> Bool { with(slot) { _, _ in true } == true }

  /// Adds an attempt, or keeps its place and forgets its candidate.
  package func join(_ slot: Int) {
    defer { wakeup.signal() }
    if with(slot, { $0.entries[$1] = Entry(slot: slot) }) == nil {
      state.withLock { $0.entries.append(Entry(slot: slot)) }
    }
  }

  package func isFirst(_ slot: Int) -> Bool { with(slot) { $1 == 0 } == true }

  /// The commit to build on. Nil if the attempt must wait.
  package func base(for slot: Int) -> ObjectID? { with(slot) { $1 < window ? $0.expectedBase(at: $1) : nil } ?? nil }

  /// Records that an attempt builds on a commit. For the first attempt, that is the target's tip.
  package func begin(_ slot: Int, on base: ObjectID, isTip: Bool) {
    defer { wakeup.signal() }
    with(slot) { state, position in
      state.entries[position] = Entry(slot: slot, base: base)
      if isTip, position == 0 { state.tip = base }
    }
  }

  /// Records the real tip, which the first attempt has read under the lock.
  func confirm(tip: ObjectID, for slot: Int) {
    if with(slot, { $0.tip != tip || $0.entries[$1].base != tip }) == true { begin(slot, on: tip, isTip: true) }
  }

  /// - Parameter candidate: nil if the attempt will not land as it is. The next attempt then builds on its base.
  package func publish(_ candidate: ObjectID?, of slot: Int) {
    defer { wakeup.signal() }
    with(slot) { $0.entries[$1].result = candidate ?? $0.entries[$1].base }
  }

  /// Whether the commits ahead of an attempt have changed since it was built.
  package func isSuperseded(_ slot: Int) -> Bool {
    with(slot) { $0.entries[$1].base != nil && $0.entries[$1].base != $0.expectedBase(at: $1) } == true
  }

  package func leave(_ slot: Int, landed: ObjectID? = nil) {
    defer { wakeup.signal() }
    with(slot) { state, position in
      state.entries.remove(at: position)
      state.tip = landed ?? state.tip
    }
  }

  /// Nil if the attempt is not in the queue.
  @discardableResult
  private func with<Result: Sendable>(_ slot: Int, _ body: (inout State, Int) -> Result) -> Result? {
    state.withLock { state in state.entries.firstIndex { $0.slot == slot }.map { body(&state, $0) } }
  }
}
