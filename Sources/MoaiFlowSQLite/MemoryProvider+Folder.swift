public import MoaiFlow

extension MemoryProvider {
  /// Opens a provider that stores its data in a SQLite database in `folder`. Call `close()` to release the folder.
  ///
  /// - Parameters:
  ///   - folder: is created if it does not exist.
  ///   - agent: the author of what you write through this provider, or through a synchronizer that uses it.
  public init(folder: String, agent: String = "main") async throws(SwarmError) {
    try await self.init(owning: try await Swarm.open(folder: folder), agent: agent)
  }
}
