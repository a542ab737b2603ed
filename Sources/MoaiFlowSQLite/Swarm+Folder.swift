public import MoaiFlow

extension Swarm {
  /// Opens a swarm in a data folder, and creates both if they do not exist.
  ///
  /// The swarm holds the folder's lock until you close it. To open several swarms of one folder, create a
  /// ``SQLiteStore`` and pass it to `Swarm.open(_:in:)`.
  ///
  /// - Throws: `.engine(.locked)` if the folder is already open, in this process or in another.
  public static func open(
    _ name: String = "default", folder: String, options: SwarmOptions = SwarmOptions()
  ) async throws(SwarmError) -> Swarm {
    try await open(
      name, options: options,
      owning: { () async throws(JournalError) -> any JournalStore in
        try await SQLiteStore(folder: folder)
      })
  }
}
