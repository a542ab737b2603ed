import Foundation
public import MoaiFlow

extension SQLiteStore {
  /// Copies all swarms of a store that has no file of its own into one file at `path`, as ``backup(to:progress:)`` does.
  ///
  /// Every append that returned before this was called is in it. A swarm that is deleted meanwhile is left out. The swarms are collected
  /// in a folder beside the file first, so that the disk must have room for them twice.
  ///
  /// - Throws: `.invalid` if there is such a file already, or the folder; what the store throws for a swarm that cannot be read.
  public static func backup(of store: any JournalStore, to path: String) async throws(JournalError) -> SQLiteBackup {
    try await backup(collecting: store, to: path, requiresTokens: false)
  }

  /// Backs up any store, and records whether its hub requires tokens.
  package static func backup(of store: any JournalStore, to path: String, requiresTokens: Bool)
    async throws(JournalError) -> SQLiteBackup
  {
    if let store = store as? SQLiteStore { return try await store.backup(to: path, requiresTokens: requiresTokens) }
    return try await backup(collecting: store, to: path, requiresTokens: requiresTokens)
  }

  private static func backup(collecting store: any JournalStore, to path: String, requiresTokens: Bool)
    async throws(JournalError) -> SQLiteBackup
  {
    let folder = path + ".swarms"
    // Nobody should wait for the swarms to hear this.
    for place in [path, folder] where FileManager.default.fileExists(atPath: place) {
      throw .invalid("\(place) already exists; a backup cannot replace it: remove it, or name another file")
    }
    try DatabaseFile(backupAt: path, makesFolder: false).requireFree()
    let collection: SQLiteStore
    do { collection = try await SQLiteStore(folder: folder) } catch {
      // The folder belongs to somebody who makes the same backup.
      if case .locked = error { throw .failed("\(path) is already being created") }
      try? FileManager.default.removeItem(atPath: folder)
      throw error
    }
    defer { try? FileManager.default.removeItem(atPath: folder) }
    do {
      // A new folder has one.
      for name in try await collection.swarms() { try await collection.delete(name) }
      let names = try await store.swarms()
      // A server that is cut off may not know the newest swarms.
      try await (store as? any SharedNotes)?.confirmContact()
      for name in names {
        do { _ = try await collection.copy(name, from: store) } catch .noSuchSwarm { continue }
      }
      let backup = try await collection.backup(to: path, requiresTokens: requiresTokens)
      try await collection.close()
      return backup
    } catch {
      try? await collection.close()
      throw error
    }
  }
}
