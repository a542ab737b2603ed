import Foundation
import Synchronization

/// The time of a hub process, which stands still until the test advances it.
final class HubClock: Sendable {
  private let folder: TemporaryFolder
  private let milliseconds = Mutex(Int64(Date.now.timeIntervalSince1970 * 1_000))
  private var path: String { folder.path + "/clock" }

  init() throws {
    folder = try TemporaryFolder()
    try advance(by: .zero)
  }

  /// Starts a hub that follows this clock.
  func startHub() throws -> HubProcess {
    var moai = MoaiFlowProcess(folder)
    moai.environment["MOAI_FLOW_TEST_CLOCK"] = path
    return try HubProcess(moai)
  }

  /// The hub's next write sees the new time. An idle hub notices it shortly afterwards.
  func advance(by duration: Duration) throws {
    try milliseconds.withLock { now in
      now += Int64((duration / .milliseconds(1)).rounded())
      try String(now).write(toFile: path, atomically: true, encoding: .utf8)
    }
  }
}
