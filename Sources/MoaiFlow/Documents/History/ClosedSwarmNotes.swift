import Synchronization

/// The ``ShownValues`` of the swarms that a hub has closed most recently.
///
/// A swarm can close while an agent works on a value that it has read. The agent's write must not be refused for that.
package final class ClosedSwarmNotes: Sendable {
  /// The swarms in each of two generations. Their notes still count against the ``CacheBudget``, and age out.
  private static let limit = 4_096

  private let swarms = Mutex(GenerationalCache<Epoch, ShownValues>(generationCost: ClosedSwarmNotes.limit))

  package init() {}

  func keep(_ notes: ShownValues, of epoch: Epoch) {
    guard !notes.isEmpty else { return }
    _ = swarms.withLock { $0.store(notes, for: epoch) }
  }

  func notes(of epoch: Epoch) -> ShownValues? { swarms.withLock { $0[epoch] } }
}
