import Foundation
import MoaiFlow
import MoaiFlowWorkspace
import Testing

/// A temporary folder in which git runs without the user's configuration.
final class TestFolder: Sendable {
  static let gitEnvironment = [
    "PATH": ProcessInfo.processInfo.environment["PATH"] ?? "/usr/bin:/bin", "GIT_CONFIG_GLOBAL": "/dev/null",
    "GIT_CONFIG_NOSYSTEM": "1",
  ]

  /// Has no symbolic links.
  let path: String

  init() throws {
    let made = NSTemporaryDirectory() + "/moai-flow-\(UUID())"
    try FileManager.default.createDirectory(atPath: made, withIntermediateDirectories: true)
    path = try #require(FileKind.real(made))
  }

  deinit { try? FileManager.default.removeItem(atPath: path) }

  subscript(name: String) -> String { PathName.joining(path, name) }

  func make(_ name: String) throws {
    try FileManager.default.createDirectory(atPath: self[name], withIntermediateDirectories: true)
  }

  func write(_ names: String..., text: String = "one\n") throws {
    for name in names {
      try FileManager.default.createDirectory(
        atPath: PathName.folder(of: self[name]), withIntermediateDirectories: true)
      try Data(text.utf8).write(to: URL(fileURLWithPath: self[name]))
    }
  }

  func git(_ arguments: [String], in name: String = "") throws {
    let settings = ["protocol.file.allow=always", "user.name=t", "user.email=t"].flatMap { ["-c", $0] }
    try Git(in: self[name], environment: TestFolder.gitEnvironment).run(settings + arguments)
  }

  /// Creates a repository and commits the folder's files.
  func repository(_ name: String = "") throws {
    try make(name)
    try git(["init", "-q", "-b", "main"], in: name)
    try commit(in: name)
  }

  func commit(in name: String = "") throws {
    try git(["add", "-A"], in: name)
    try git(["commit", "-q", "--allow-empty", "-m", "work"], in: name)
  }
}
