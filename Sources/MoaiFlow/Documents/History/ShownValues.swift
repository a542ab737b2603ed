import MoaiCRDT

/// The revisions of keys whose whole value this process has recently sent to an agent (rule §4.15).
///
/// A note only ever allows a write, so losing one causes a refusal at worst.
package final class ShownValues: Sendable {
  package enum Occasion: Sendable {
    /// The agent asked for the value.
    case read
    /// The response to the agent's write included the value, which the agent may have ignored.
    case write
  }

  private struct Note: Hashable {
    let key: StateKey
    let agent: AgentID
    let revision: Revision
    let occasion: Occasion
  }

  /// A generation has 16,384 notes. Raising that lets the agents of a busy swarm wait longer before their next write.
  private let notes: BudgetedCache<Note, Void>

  init(budget: CacheBudget) {
    notes = BudgetedCache(generationBytes: 3 << 20, lifetime: .seconds(24 * 3_600), budget: budget)
  }

  var isEmpty: Bool { notes.bytes == 0 }

  /// - Parameter revisions: the key's revision and the response's cursor, because either can become a base.
  package func note(_ key: StateKey, at revisions: ClosedRange<Revision>, to agent: AgentID, on occasion: Occasion) {
    notes.store((), for: Note(key: key, agent: agent, revision: revisions.lowerBound, occasion: occasion), bytes: 0)
    guard revisions.count > 1 else { return }
    notes.store((), for: Note(key: key, agent: agent, revision: revisions.upperBound, occasion: occasion), bytes: 0)
  }

  func contains(_ key: StateKey, at revision: Revision, to agent: AgentID, on occasion: Occasion) -> Bool {
    notes[Note(key: key, agent: agent, revision: revision, occasion: occasion)] != nil
  }

  func removeAll() { notes.removeAll() }
}
