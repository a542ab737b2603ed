import Foundation
import Testing

@testable import ProcessTestSupport

/// A disk of 8 MiB in memory, which root may mount where that is allowed; elsewhere these tests are skipped.
struct Disk {
  let folder: String
  /// A file that takes half of the space.
  var ballast: String { folder + "/ballast" }

  static let isAvailable: Bool = {
    guard geteuid() == 0, let disk = try? Disk() else { return false }
    disk.unmount()
    return true
  }()

  static func with(_ body: (Disk) async throws -> Void) async throws {
    let disk = try Disk()
    defer { disk.unmount() }
    try Data(repeating: 0, count: 4 << 20).write(to: URL(filePath: disk.ballast))
    try await body(disk)
  }

  /// The same folder in another place, where nobody can write, whoever he is.
  static func withReadOnlyView(of folder: String, _ body: (String) async throws -> Void) async throws {
    let view = folder + "-view"
    try FileManager.default.createDirectory(atPath: view, withIntermediateDirectories: true)
    try run("mount", "--bind", folder, view)
    defer {
      try? run("umount", view)
      try? FileManager.default.removeItem(atPath: view)
    }
    try run("mount", "-o", "remount,ro,bind", view)
    try await body(view)
  }

  private init() throws {
    folder = NSTemporaryDirectory() + "/moaiflow-disk-" + UUID().uuidString
    try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
    do {
      try Disk.run("mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", folder)
    } catch {
      try? FileManager.default.removeItem(atPath: folder)
      throw error
    }
  }

  func makeReadOnly() throws {
    try Disk.run("mount", "-o", "remount,ro", folder)
  }

  func unmount() {
    try? Disk.run("umount", folder)
    try? FileManager.default.removeItem(atPath: folder)
  }

  private static func run(_ command: String...) throws {
    let process = Process()
    process.executableURL = URL(filePath: "/usr/bin/env")
    process.arguments = command
    process.standardError = FileHandle.nullDevice
    process.standardOutput = FileHandle.nullDevice
    try process.start()
    process.waitForExit()
    guard process.terminationStatus == 0 else { throw CocoaError(.executableLoad) }
  }
}

/// Lets no file of this process grow beyond so many bytes, as on a full disk; nil: any may again.
func limitFiles(to bytes: rlim_t?) throws {
  signal(SIGXFSZ, SIG_IGN)
  #if canImport(Glibc)
    let size = __rlimit_resource_t(UInt32(RLIMIT_FSIZE.rawValue))
  #else
    let size = RLIMIT_FSIZE
  #endif
  var limit = rlimit()
  try #require(getrlimit(size, &limit) == 0)
  limit.rlim_cur = bytes ?? limit.rlim_max
  try #require(setrlimit(size, &limit) == 0)
}
