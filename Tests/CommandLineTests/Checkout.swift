import Foundation
import Testing

@testable import ProcessTestSupport

/// The sources that these tests belong to.
enum Checkout {
  /// What a command prints that runs in the root folder; it must succeed.
  static func output(of command: String...) throws -> String {
    let process = Process()
    process.executableURL = URL(filePath: "/usr/bin/env")
    process.arguments = command
    process.currentDirectoryURL = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
      .deletingLastPathComponent()
    process.standardInput = FileHandle.nullDevice
    let output = Pipe.forChild()
    process.standardOutput = output
    try process.start()
    let written = try output.fileHandleForReading.readToEnd() ?? Data()
    process.waitForExit()
    try #require(process.terminationStatus == 0, "\(command)")
    return String(decoding: written, as: UTF8.self)
  }
}
