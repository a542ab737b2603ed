import Foundation
import Synchronization

/// Formats an HTTP date (RFC 9110, section 5.6.7).
enum HTTPDate {
  /// Creating one costs as much as four reads of a key.
  private static let formatter = {
    let formatter = DateFormatter()
    formatter.locale = Locale(identifier: "en_US_POSIX")
    formatter.timeZone = TimeZone(secondsFromGMT: 0)
    formatter.dateFormat = "EEE, dd MMM yyyy HH:mm:ss 'GMT'"
    return formatter
  }()

  static func text(_ date: Date) -> String { formatter.string(from: date) }
}

/// Caches the `Date` header for the current second. Formatting it takes longer than serving a short request.
final class HTTPDateCache: Sendable {
  private let last = Mutex((second: 0, text: ""))

  init() {}

  /// - Parameter now: milliseconds since 1970.
  func text(at now: Int64) -> String {
    last.withLock { last in
      let second = Int(now / 1_000)
      if second != last.second { last = (second, HTTPDate.text(Date(timeIntervalSince1970: Double(second)))) }
      return last.text
    }
  }
}
