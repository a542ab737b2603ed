/// A store that keeps a ``SwarmHint`` beside each journal, so that a hub can leave most swarms closed.
package protocol SwarmDirectory: JournalStore {
  /// A page of the swarms, in ascending order.
  func swarms(after: SwarmName?, limit: Int) async throws(JournalError) -> [SwarmName]

  /// The readable hints of some swarms.
  func hints(of swarms: [SwarmName]) async throws(JournalError) -> [SwarmName: StoredHint]

  /// Replaces hints, and ignores those of deleted swarms.
  func save(_ hints: [SwarmHint]) async throws(JournalError)

  /// Whether another hub has the swarm open.
  func isServedElsewhere(_ swarm: SwarmName) async -> Bool

  /// Frees what the store holds for journals that are no longer in use.
  func releaseUnusedJournals() async
}

package struct StoredHint: Sendable {
  package let hint: SwarmHint
  /// Whether the journal still ends where it did when the hint was made.
  package let isCurrent: Bool

  package init(_ hint: SwarmHint, isCurrent: Bool) {
    self.hint = hint
    self.isCurrent = isCurrent
  }
}

extension Neighbours {
  /// Whether a hub responds to a ping in time.
  package func hasHub(within timeout: Duration) async -> Bool {
    let messages = messages()
    send(GossipMessage.ping.encoded())
    return await withTaskGroup(of: Bool.self) { group in
      group.addTask { await messages.contains(GossipMessage.pong.encoded()) }
      group.addTask {
        try? await Task.sleep(for: timeout)
        return false
      }
      defer { group.cancelAll() }
      return await group.next() ?? false
    }
  }
}
