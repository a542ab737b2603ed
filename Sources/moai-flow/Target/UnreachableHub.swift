import Foundation
import MoaiFlow
import MoaiFlowHub
import MoaiFlowSQLite
import MoaiFlowWorkspace

/// A hub that is running and holds its data folder, but that this process could not reach.
///
/// The usual cause is on the caller's side: a coding agent's sandbox, or a container with its own network. Other agents
/// still use the hub, so no message may advise stopping it.
struct UnreachableHub {
  let url: String
  /// Whether its port accepts connections. Then the hub itself is paused or overloaded.
  let isListening: Bool

  /// Nil if no hub holds the folder. Call it only after the hub has failed to respond.
  init?(folder: String) {
    let lock = FolderLock.path(in: folder)
    // A hub writes its address after it takes the lock. An older address was left by a hub that was killed.
    guard let url = HubAddress(folder: folder).url, let locked = FileStamp(lock),
      let announced = FileStamp(PathName.of("hub.json", in: folder)), announced.modified >= locked.modified
    else { return nil }
    let descriptor = open(lock, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return nil }
    defer { close(descriptor) }
    guard flock(descriptor, LOCK_SH | LOCK_NB) != 0 else { return nil }
    self.url = url
    isListening = LocalPort.of(url).map(LocalPort.isServed) ?? false
  }

  var problem: String {
    isListening
      ? "the hub at \(url) accepts connections but does not respond"
      : "the hub at \(url) is running, but this process cannot reach it, probably because of a sandbox or a container"
  }

  var step: String {
    isListening
      ? "try again, and check whether its process is suspended"
      : "use the swarm's MCP tools, or allow this command network access to the loopback address"
  }

  var failure: Failure { Failure(.engine, "\(problem); \(step)") }
}
