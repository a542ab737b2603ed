import MoaiCRDT
import Synchronization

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

  /// The notes in each of two generations. Raising it lets agents of a busy hub wait longer before their next write.
  private static let limit = 16_384

  private let notes = Mutex(GenerationalCache<Note, Void>(generationCost: ShownValues.limit))

  /// - Parameter revisions: the key's revision and the response's cursor, because either can become a base.
  package func note(_ key: StateKey, at revisions: ClosedRange<Revision>, to agent: AgentID, on occasion: Occasion) {
    notes.withLock { notes in
      notes.store((), for: Note(key: key, agent: agent, revision: revisions.lowerBound, occasion: occasion))
      guard revisions.count > 1 else { return }
      notes.store((), for: Note(key: key, agent: agent, revision: revisions.upperBound, occasion: occasion))
    }
  }

  func contains(_ key: StateKey, at revision: Revision, to agent: AgentID, on occasion: Occasion) -> Bool {
    let note = Note(key: key, agent: agent, revision: revision, occasion: occasion)
    return notes.withLock { $0[note] != nil }
  }
}

extension Swarm {
  package nonisolated var shownValues: ShownValues { documentCache.shownValues }
}
