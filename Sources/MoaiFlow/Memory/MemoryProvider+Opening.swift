import Synchronization

extension MemoryProvider {
  /// Opens a provider on a swarm of its own. By default, the data is only in memory.
  ///
  ///     let memory = try await MemoryProvider()
  ///
  /// - Parameters:
  ///   - store: holds the data. It stays open after ``close()``.
  ///   - agent: the author of what you write through this provider, or through a synchronizer that uses it.
  public init(store: any JournalStore = InMemoryStore(), agent: String = "main") async throws(SwarmError) {
    try await self.init(owning: try await Swarm.open(in: store), agent: agent)
  }

  /// Takes over the duty to close `swarm`, also if it throws.
  package init(owning swarm: Swarm, agent: String) async throws(SwarmError) {
    do {
      self = try await swarm.join(as: agent).memory
    } catch {
      try? await swarm.close()
      throw error
    }
    ownedSwarm = OwnedSwarm(swarm)
  }

  /// Closes the swarm that this provider has opened, and releases its folder if it has one.
  ///
  /// A second call does nothing. Neither does a call on a member's `memory`, which does not own its swarm.
  public func close() async throws(SwarmError) {
    try await ownedSwarm?.take()?.close()
  }
}

/// A swarm that the copies of one provider close once, because other callers may have opened it too.
final class OwnedSwarm: Sendable {
  private let swarm: Mutex<Swarm?>

  init(_ swarm: Swarm) { self.swarm = Mutex(swarm) }

  func take() -> Swarm? { swarm.withLock { $0.take() } }
}
