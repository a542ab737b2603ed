import CMoaiSystem
import Foundation
import MoaiFlow

/// A folder that a long-lived process keeps using after the folder is renamed or moved.
package final class TrackedFolder: Sendable {
  private let descriptor: CInt
  private let originalPath: String

  /// - Parameter path: an existing folder.
  package init(_ path: String) throws(WorkspaceError) {
    descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    guard descriptor >= 0 else { throw WorkspaceError("cannot open the folder \(path)", code: errno) }
    originalPath = FileKind.real(path) ?? path
  }

  deinit { close(descriptor) }

  /// A path that leads to the folder wherever it is now. It is valid in this process only.
  ///
  /// Do not store it: on macOS, it changes when the folder moves.
  package var stablePath: String { String(systemPath: { moai_descriptor_path(descriptor, $0) }) ?? originalPath }

  /// The folder's current absolute path. Nil if the folder was deleted.
  package var currentPath: String? { FileKind.real(stablePath).flatMap { isAt($0) ? $0 : nil } }

  /// Whether `path` leads to this folder, and not to another one or to nothing.
  package func isAt(_ path: String) -> Bool {
    var (own, other) = (stat(), stat())
    guard fstat(descriptor, &own) == 0, stat(path, &other) == 0 else { return false }
    return own.st_dev == other.st_dev && own.st_ino == other.st_ino
  }

  /// Returns the current path. If the folder was deleted, tracks the folder at the original path and creates it if needed.
  ///
  /// - Throws: if the parent folder is gone too. A deleted project is not created again.
  package func restore(creating create: (String) throws -> Void) throws -> String {
    if let currentPath { return currentPath }
    guard FileKind(at: PathName.folder(of: originalPath)) == .folder else {
      throw WorkspaceError(.system, "the data folder \(originalPath) was deleted; restart this session")
    }
    try create(originalPath)
    let replacement = try TrackedFolder(originalPath)
    guard dup2(replacement.descriptor, descriptor) >= 0 else {
      throw WorkspaceError("cannot open the folder \(originalPath)", code: errno)
    }
    _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    return originalPath
  }
}
