import Foundation
import Logging
import Synchronization

/// Logs when the process has no file descriptor for a connection. New connections then wait without any other sign.
final class OpenFileWatch: Sendable {
  private let logger: Logger
  private let wasExhausted = Atomic(false)

  init(logger: Logger) { self.logger = logger }

  func check() {
    let isExhausted = !OpenFileLimit.hasRoomForConnection
    guard wasExhausted.exchange(isExhausted, ordering: .relaxed) != isExhausted else { return }
    guard isExhausted else { return logger.notice("the hub can accept connections again") }
    logger.error(
      "the hub has too many open files, and cannot accept connections; raise the hard limit (ulimit -Hn)",
      metadata: ["limit": "\(OpenFileLimit.current)"])
  }
}

/// The process's limit on open files, which bounds its connections.
package enum OpenFileLimit {
  #if canImport(Glibc)
    private static let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
  #else
    private static let resource = RLIMIT_NOFILE
  #endif

  static var current: UInt64 {
    var limit = rlimit()
    return getrlimit(resource, &limit) == 0 ? UInt64(limit.rlim_cur) : 0
  }

  /// Whether a new connection would leave the highest descriptors to other files: 64, or an eighth of a small limit.
  static var hasRoomForConnection: Bool {
    // The system assigns the lowest free descriptor.
    let descriptor = open("/dev/null", O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return errno != EMFILE && errno != ENFILE }
    close(descriptor)
    let limit = current
    return UInt64(descriptor) < limit - min(64, limit / 8)
  }

  /// Raises the soft limit as far toward `count` as the hard limit allows. It is usually 1,024 on Linux and 256 on macOS.
  package static func raise(to count: Int = 65_536) {
    var limit = rlimit()
    guard getrlimit(resource, &limit) == 0 else { return }
    limit.rlim_cur = max(limit.rlim_cur, min(limit.rlim_max, rlim_t(count)))
    // macOS can reject more than its OPEN_MAX, whatever the hard limit is.
    if setrlimit(resource, &limit) != 0, count > 10_240 { raise(to: 10_240) }
  }
}
