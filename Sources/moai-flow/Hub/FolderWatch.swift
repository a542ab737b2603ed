import Foundation
import Logging
import MoaiFlow
import MoaiFlowHub
import MoaiFlowSQLite
import MoaiFlowWorkspace

/// A hub's background work on its data folder.
struct FolderWatch {
  private static let interval = Duration.milliseconds(200)

  private let folder: String
  private let tracked: TrackedFolder?
  /// Nil if the database is a symbolic link, because the lock is then next to its target.
  private let lockInode: UInt64?

  /// - Parameter folder: a data folder whose lock this process holds.
  init(_ folder: String) {
    self.folder = FileKind.real(folder) ?? folder
    tracked = try? TrackedFolder(folder)
    lockInode = FileStamp(FolderLock.path(in: folder))?.inode
  }

  /// Ends the process if the folder is deleted or moved, so that the next client starts a hub in the right place.
  func exitWhenLost(_ logger: Logger) async {
    while (try? await Task.sleep(for: FolderWatch.interval)) != nil {
      if tracked?.isAt(folder) ?? true, FileStamp(FolderLock.path(in: folder))?.inode == lockInode { continue }
      logger.error("the data folder was moved or deleted, so the hub exits", metadata: ["data": "\(folder)"])
      // A graceful shutdown would write by path, possibly into another hub's folder. Acknowledged writes are durable.
      _exit(Failure.Status.engine.rawValue)
    }
  }

  /// Keeps each swarm's ``ReservationSnapshot`` current, for guards that run after this hub has ended.
  func saveReservations(of hub: Hub) async {
    var saved: [SwarmName: Revision] = [:]
    while (try? await Task.sleep(for: .seconds(1))) != nil {
      guard DataFolder(path: folder).isLarge else { continue }
      let swarms = await hub.openSwarms
      let names = Set(swarms.map(\.name))
      saved = saved.filter { names.contains($0.key) }
      for swarm in swarms {
        guard let revision = try? await swarm.status().revision, saved[swarm.name] != revision else { continue }
        saved[swarm.name] = revision
        // Only coding agents have guards. A folder for each of an application's swarms would be wasted.
        guard swarm.name == .default || FileKind(at: SessionRegistry(of: swarm.name, in: folder).folder) != .none else {
          continue
        }
        try? await ReservationSnapshot(of: swarm).save(for: swarm.name, in: folder)
      }
    }
  }
}
