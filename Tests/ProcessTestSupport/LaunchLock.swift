import Foundation

/// On Linux, a child of `Process.run()` can inherit descriptors that another thread opens during the call. A server that
/// inherits a command's pipe keeps it open, and that command's test then hangs.
///
/// All test targets run in one process, so every test must create its pipes and launch its processes under this lock.
private let launchLock = NSLock()

extension Pipe {
  /// Creates a pipe that no unrelated child inherits.
  static func forChild() -> Pipe { launchLock.withLock { Pipe() } }
}

extension Process {
  /// Launches the process without the pipes of other tests.
  func start() throws { try launchLock.withLock { try run() } }

  /// Blocks until the process exits. On Linux, `waitUntilExit()` alone spins if another thread launched the process.
  func waitForExit() {
    while isRunning { usleep(2_000) }
    waitUntilExit()
  }
}
