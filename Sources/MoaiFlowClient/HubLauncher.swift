import Foundation
import MoaiFlow

/// Starts the hub of a data folder with `moai-flow open`, which has its own timeout. Concurrent callers share one start.
actor HubLauncher {
  private let program: String
  private let folder: String
  private var running: Task<SwarmError?, Never>?

  init(program: String, folder: String) {
    self.program = program
    self.folder = folder
  }

  /// An environment variable, or nil if it is unset or empty.
  static func variable(_ name: String) -> String? {
    ProcessInfo.processInfo.environment[name].flatMap { $0.isEmpty ? nil : $0 }
  }

  func launch() async throws(SwarmError) {
    let start =
      running
      ?? Task {
        defer { running = nil }
        return await withCheckedContinuation { continuation in
          Thread.detachNewThread { continuation.resume(returning: self.run()) }
        }
      }
    running = start
    if let error = await start.value { throw error }
  }

  private nonisolated func run() -> SwarmError? {
    let errors = Pipe()
    let process = Process()
    process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
    process.arguments = ["-u", "MOAI_FLOW_HUB", program, "open", "--print", "--data", folder]
    process.standardInput = FileHandle.nullDevice
    process.standardOutput = FileHandle.nullDevice
    process.standardError = errors
    do { try process.run() } catch { return .unreachable("cannot run \(program): \(error)") }
    let message = String(decoding: errors.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    process.waitUntilExit()
    switch process.terminationStatus {
    case 0: return nil
    case 127: return .unreachable("\(program) was not found; install moai-flow, or set MOAI_FLOW to its path")
    default: return .unreachable("the hub for \(folder) did not start: \(message.trimmingCharacters(in: .newlines))")
    }
  }
}
