import Foundation
import Testing

@testable import ProcessTestSupport

/// A folder in which git runs as nobody has configured it.
struct GitFolder {
  let path: String

  func callAsFunction(_ arguments: String..., in name: String = "") throws {
    let process = Process()
    process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
    process.arguments =
      ["git", "-C", path + "/" + name, "-c", "protocol.file.allow=always", "-c", "user.name=t", "-c", "user.email=t"]
      + arguments
    process.environment = ProcessInfo.processInfo.environment.filter { !$0.key.hasPrefix("GIT_") }
      .merging(["GIT_CONFIG_GLOBAL": "/dev/null", "GIT_CONFIG_NOSYSTEM": "1", "LC_ALL": "C"]) { $1 }
    let errors = Pipe.forChild()
    process.standardOutput = FileHandle.nullDevice
    process.standardError = errors
    try process.start()
    let said = String(decoding: try errors.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
    process.waitForExit()
    try #require(process.terminationStatus == 0, "git \(arguments): \(said)")
  }

  /// Makes a repository with one commit.
  func repository(_ name: String) throws {
    try FileManager.default.createDirectory(atPath: path + "/" + name, withIntermediateDirectories: true)
    try self("init", "-q", in: name)
    try self("commit", "-q", "--allow-empty", "-m", "begin", in: name)
  }
}
