public import Foundation
public import MoaiFlow

// These are disfavored, so that a string literal stays a path in a program that lets literals be URLs.

extension Swarm {
  /// Opens a swarm in the data folder at a file URL, and creates both if they do not exist.
  @_disfavoredOverload
  public static func open(_ name: String = "default", folder: URL, options: SwarmOptions = SwarmOptions())
    async throws(SwarmError) -> Swarm
  {
    guard folder.isFileURL else { throw .invalid(field: "/folder", folder.notAFile) }
    return try await open(name, folder: folder.path(percentEncoded: false), options: options)
  }
}

extension MemoryProvider {
  /// Opens a provider that stores its data in the folder at a file URL. Call `close()` to release the folder.
  @_disfavoredOverload
  public init(folder: URL, agent: String = "main") async throws(SwarmError) {
    try await self.init(owning: try await Swarm.open(folder: folder), agent: agent)
  }
}

extension SQLiteStore {
  /// Opens the data folder at a file URL, and creates it if it does not exist.
  @_disfavoredOverload
  public convenience init(folder: URL, sources: Sources = .system) async throws(JournalError) {
    try await self.init(folder: folder.folderPath(), sources: sources)
  }
}

extension SQLiteReplicaStore {
  /// Opens the store in the folder at a file URL, and creates it if it does not exist.
  @_disfavoredOverload
  public convenience init(folder: URL, sources: SQLiteStore.Sources = .system) async throws(JournalError) {
    try await self.init(folder: folder.folderPath(), sources: sources)
  }
}

extension URL {
  fileprivate var notAFile: String { "\(self) is not a file URL; create one with URL(filePath:)" }

  fileprivate func folderPath() throws(JournalError) -> String {
    guard isFileURL else { throw .invalid(notAFile) }
    return path(percentEncoded: false)
  }
}
