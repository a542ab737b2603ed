import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// A numbered folder in which one attempt runs at a time. It is locked while this object or one of its commands exists.
final class Slot: Sendable {
  /// The process that uses a slot. The record outlives the process only if it crashed.
  struct Owner: Sendable {
    let agent: AgentID
    let mark: String
  }

  /// Each slot has this many ports for the servers that its commands start. Hubs use ports from 20,000.
  private static let portCount = 20
  private static let firstPort = 15_000

  let number: Int
  let folder: String
  let lockDescriptor: CInt
  /// A random value in the environment of all commands, by which another process can find them after a crash.
  let mark = String(UInt64.random(in: 0...UInt64.max), radix: 16)

  /// Nil if another process uses the slot.
  init?(number: Int, in parent: String) throws(WorkspaceError) {
    (self.number, folder) = (number, PathName.of("\(number)", in: parent))
    try PrivateFiles.makeFolder(folder)
    lockDescriptor = open(PathName.of("lock", in: folder), O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
    guard lockDescriptor >= 0 else { throw WorkspaceError("cannot lock \(folder)", code: errno) }
    guard flock(lockDescriptor, LOCK_EX | LOCK_NB) == 0 else { return nil }
  }

  deinit { close(lockDescriptor) }

  func path(_ name: String) -> String { PathName.of(name, in: folder) }

  var environment: [String: String] {
    [
      CommandRunner.markVariable: mark, "MOAI_FLOW_SLOT": "\(number)",
      "MOAI_FLOW_PORT": "\(Slot.firstPort + (number - 1) * Slot.portCount)",
      // Without its own `.git`, a checkout must not resolve to a repository in the user's home folder.
      "GIT_CEILING_DIRECTORIES": folder,
    ]
  }

  var owner: Owner? {
    let lines = SmallFile.text(path("owner"))?.split(separator: "\n").map(String.init) ?? []
    guard lines.count == 2, let agent = try? AgentID(lines[0]) else { return nil }
    return Owner(agent: agent, mark: lines[1])
  }

  func recordOwner(_ agent: AgentID) throws(WorkspaceError) {
    try PrivateFiles.write("\(agent)\n\(mark)\n".utf8, to: path("owner"))
  }

  func removeOwner() { unlink(path("owner")) }
}
