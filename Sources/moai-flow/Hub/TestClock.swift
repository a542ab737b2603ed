import Foundation
import Logging
import MoaiFlowHub
import Synchronization

/// A hub's clock that stands still until a test moves it. Only debug builds on SQLite use it, because on
/// NATS the servers' clocks decide.
///
/// `MOAI_FLOW_TEST_CLOCK` names a file that holds the time, in milliseconds since 1970. A test advances the time by
/// replacing the file. The time therefore also survives a restart of the hub.
final class TestClock: Sendable {
  private static let variable = "MOAI_FLOW_TEST_CLOCK"

  private let path: String
  private let latest: Atomic<Int64>

  private init(path: String, time: Int64) {
    self.path = path
    latest = Atomic(time)
  }

  /// Gives the hub this clock, if the environment asks for it.
  static func install(in configuration: inout HubConfiguration, logger: Logger) throws {
    #if DEBUG
      guard let path = ProcessInfo.processInfo.environment[variable] else { return }
      guard let time = time(in: path) else {
        throw Failure(.usage, "\(variable) must name a file that holds the time in milliseconds, but \(path) does not")
      }
      let clock = TestClock(path: path, time: time)
      configuration.time = .manual { clock.now }
      configuration.tickInterval = .milliseconds(50)
      logger.notice("a test controls the clock")
    #endif
  }

  /// Never goes back, and keeps its value if the file is removed.
  private var now: Int64 { latest.max(Self.time(in: path) ?? .min, ordering: .relaxed).newValue }

  private static func time(in path: String) -> Int64? {
    FileManager.default.contents(atPath: path).flatMap { Int64(String(decoding: $0, as: UTF8.self)) }
  }
}
