extension Swarm {
  /// Opens a swarm in a store of its own. The store closes with the swarm, or at once if the swarm cannot be opened.
  package static func open(
    _ name: String, options: SwarmOptions, owning makeStore: @Sendable () async throws(JournalError) -> any JournalStore
  ) async throws(SwarmError) -> Swarm {
    let valid: SwarmName
    do { valid = try SwarmName(name) } catch { throw .invalid(field: "/swarm", error.problem) }
    let store: any JournalStore
    do { store = try await makeStore() } catch { throw SwarmError(error) }
    do {
      let swarm = try await open(valid, in: store, options: options)
      await swarm.own(store)
      return swarm
    } catch {
      try? await store.close()
      throw error
    }
  }

  private func own(_ store: any JournalStore) { ownedStore = store }
}
