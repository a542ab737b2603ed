import Foundation
import GRDB
public import MoaiFlow

/// A copy of a whole store that was made while it was in use.
public struct SQLiteBackup: Sendable, Hashable {
  /// How far a copy has come.
  public struct Progress: Sendable, Hashable {
    public let pages: Int
    public let ofPages: Int
  }

  public let path: String
  public let bytes: Int64
  /// The swarms in it, with the revision up to which each is there.
  public let swarms: [SwarmName: Revision]
  /// Those that are in it as they are, but cannot be read, and why.
  public let damaged: [SwarmName: JournalError]
}

extension SQLiteStore: BackupStore {
  package func writeBackup(to path: String) async throws(JournalError) {
    _ = try await backup(to: path)
  }

  /// Copies everything committed so far into one file at `path`, while writers go on.
  ///
  /// Every append that returned before this was called is in it. The file appears when it is whole and durable; a failure
  /// leaves none. While the copy is made, commits stay in the log (`-wal`), which grows by what is written meanwhile. A
  /// cancelled task ends it.
  ///
  /// The copy carries a mark: opened for writing, all its swarms get new epochs (``restore(backup:to:sources:)``).
  ///
  /// - Parameters:
  ///   - path: a file that is not there, or a folder, made if it is not there, that gets a `swarms.sqlite` and can be opened as
  ///     a store. A path that ends in `/` is a folder.
  ///   - progress: called after every mebibyte.
  /// - Throws: `.invalid` if there is such a file already, `.full`, `.readOnly`; what was there stays as it was.
  public func backup(
    to path: String, progress: @escaping @Sendable (SQLiteBackup.Progress) -> Void = { _ in }
  ) async throws(JournalError) -> SQLiteBackup {
    try await backup(to: path, requiresTokens: false, progress: progress)
  }

  /// - Parameter requiresTokens: whether the backup gets a `TokenMark`.
  package func backup(
    to path: String, requiresTokens: Bool, progress: @escaping @Sendable (SQLiteBackup.Progress) -> Void = { _ in }
  ) async throws(JournalError) -> SQLiteBackup {
    let target = try DatabaseFile(backupAt: path, makesFolder: true)
    try target.requireFree()
    let lock = try DraftLock(target)
    defer { lock.release() }
    // Whoever held it has made the file.
    try target.requireFree()
    let (takenAt, origin) = (sources.now(), file.path)
    let cancellation = Cancellation()
    let outcome = await withTaskCancellationHandler {
      () async -> Result<SQLiteBackup, JournalError> in
      do throws(JournalError) {
        return .success(
          try await file.readConfirming { source, confirm in
            // Whatever is wrong is known before there is a file.
            let heads = try SwarmHeads(in: source, path: origin)
            try target.build(from: origin) { copy in
              try Backup.copy(source, at: origin, to: copy, takenAt: takenAt) { step in
                try cancellation.check()
                progress(step)
              }
              if requiresTokens { try TokenMark.set(in: copy) }
              try confirm()
            }
            return SQLiteBackup(
              path: target.path, bytes: FileState(path: target.path).size, swarms: heads.intact, damaged: heads.damaged)
          })
      } catch {
        return .failure(error)
      }
    } onCancel: {
      cancellation.request()
    }
    return try outcome.get()
  }

  /// Makes a data folder out of a backup. Every swarm in it has a new epoch: revisions that were given after the backup was
  /// made will be given again, to other entries.
  ///
  /// All or nothing: until it is whole the folder holds no swarms, and an attempt that was cut short is simply repeated.
  ///
  /// The backup is the file, or the folder that holds it. The data folder is made if it is not there, and must hold no swarms yet.
  ///
  /// - Throws: `.invalid` if the folder holds swarms, `.notOurs` or `.damaged` if the backup is none or not whole.
  public static func restore(
    backup: String, to folder: String, sources: Sources = .system
  ) async throws(JournalError) {
    try await onThread { () throws(JournalError) in
      let origin = try DatabaseFile(backupAt: backup, makesFolder: false)
      try DataFolder.make(folder)
      let lock = try FolderLock(folder: folder, now: sources.now())
      defer { lock.release() }
      let target = try DatabaseFile(folder: folder)
      guard !FileState(path: target.path).exists else {
        throw .invalid("\(folder) already holds swarms; restore into another folder")
      }
      try target.requireNoRemains()
      let reader = try FileReader(origin)
      defer { try? reader.close() }
      do {
        try reader.read { source, confirm in
          try target.build(from: origin.path) { copy in
            try Backup.copy(source, at: origin.path, to: copy, takenAt: sources.now()) { _ in }
            try confirm()
            let problems = try String.fetchAll(copy, sql: "PRAGMA quick_check(1)").filter { $0 != "ok" }
            if let problem = problems.first { throw JournalError.damaged("\(origin.path) is damaged: \(problem)") }
            try target.migrate(copy)
            try Backup.renewEpochs(newEpoch: sources.newEpoch, path: origin.path, in: copy)
          }
        }
      } catch {
        throw JournalError(error, path: origin.path)
      }
    }
  }
}

/// How far each swarm of a file has come.
private struct SwarmHeads {
  private(set) var intact: [SwarmName: Revision] = [:]
  private(set) var damaged: [SwarmName: JournalError] = [:]

  init(in db: Database, path: String) throws {
    for name in try SwarmRows.names(path: path, in: db) {
      do {
        intact[name] = try EntryRows.tail(of: SwarmRows.find(name, path: path, in: db), in: db).head
      } catch {
        let error = JournalError(error, path: path)
        guard case .damaged = error else { throw error }
        damaged[name] = error
      }
    }
  }
}

extension DatabaseFile {
  func requireFree() throws(JournalError) {
    // A link that leads nowhere is there, too: perhaps to a disk that is away.
    var status = stat()
    guard lstat(path, &status) != 0 else { throw .invalid("\(path) already exists; a backup cannot replace it") }
    try requireNoRemains()
  }

  /// The file that `path` stands for: itself, or the one in that folder.
  init(backupAt path: String, makesFolder: Bool) throws(JournalError) {
    if let problem = PathName.problem(with: path) { throw .invalid(problem) }
    let state = FileState(path: path)
    guard state.isFolder || !state.exists && PathName.saysFolder(path) else {
      try self.init(path: path)
      return
    }
    if makesFolder { try DataFolder.make(path) }
    try self.init(folder: path)
  }
}
