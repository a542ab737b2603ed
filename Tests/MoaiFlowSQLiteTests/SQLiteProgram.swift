import Foundation

@testable import ProcessTestSupport

/// Another program that opens a database: `sqlite3`, from the search path or the repository's own tools.
enum SQLiteProgram {
  struct Failure: Error, CustomStringConvertible {
    let description: String
  }

  /// Nil: there is none here.
  static let path: String? = {
    let folders = (ProcessInfo.processInfo.environment["PATH"] ?? "").split(separator: ":").map(String.init)
    let repository = #filePath.components(separatedBy: "/Tests/")[0]
    return (folders + [repository + "/.build-tools/bin"]).map { $0 + "/sqlite3" }
      .first { FileManager.default.isExecutableFile(atPath: $0) }
  }()

  /// Opens a database, runs `sql` and closes it.
  @discardableResult
  static func run(_ sql: String, on database: String) throws -> String {
    guard let path else { throw Failure(description: "there is no sqlite3 program") }
    let process = Process()
    let output = Pipe.forChild()
    let errors = Pipe.forChild()
    process.executableURL = URL(filePath: path)
    process.arguments = ["-batch", "-bail", database, sql]
    process.standardOutput = output
    process.standardError = errors
    process.standardInput = FileHandle.nullDevice
    try process.start()
    let text = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    let problem = String(decoding: errors.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    process.waitForExit()
    guard process.terminationStatus == 0 else { throw Failure(description: "sqlite3: \(problem)") }
    return text
  }
}
