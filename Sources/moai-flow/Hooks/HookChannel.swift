import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace
import Synchronization

/// A hook's standard input and output. A client reads one JSON document, so only the first response is printed.
enum HookChannel {
  /// The longest that a session waits for the swarm. Codex stops a session-end hook after 3 seconds.
  private static var timeout: DispatchTimeInterval {
    #if DEBUG
      // On a busy machine, a debug build can take longer, and the guard then allows the edit.
      if let text = ProcessInfo.processInfo.environment["MOAI_FLOW_TEST_HOOK_TIMEOUT_MS"], let value = Int(text) {
        return .milliseconds(value)
      }
    #endif
    return .milliseconds(2_500)
  }
  /// How long a hook waits for one of several hubs. It leaves time to ask two others within ``timeout``.
  static let failoverTimeout = Duration.milliseconds(750)
  private static let hasResponded = Mutex(false)
  private static let hasTimeout = Atomic(false)

  /// Whether this process is a hook whose time is limited.
  static var isInUse: Bool { hasTimeout.load(ordering: .relaxed) }

  /// Reads the input, and makes the session's folder the start of the project search.
  static func readInput(declared client: ClientKind) throws -> HookInput {
    let bytes = isatty(STDIN_FILENO) == 0 ? try InputFile(path: "-").bytes(limit: HookInput.limit) : []
    let input = try HookInput(parsing: bytes, declared: client)
    CurrentProject.beginSession(in: input.projectFolder)
    return input
  }

  static func respond(_ response: StateValue?) throws(Failure) {
    try hasResponded.withLock { hasResponded throws(Failure) in
      guard !hasResponded else { return }
      hasResponded = true
      if let response { try Terminal.write(response.line) }
    }
  }

  /// Ends the process with exit code 0 if it is still running after the timeout.
  ///
  /// - Parameter response: what to print in that case.
  static func startTimeout(response: @escaping @Sendable () -> StateValue?) {
    hasTimeout.store(true, ordering: .relaxed)
    DispatchQueue.global().asyncAfter(deadline: .now() + timeout) {
      try? respond(response())
      _exit(0)
    }
  }
}
