import Foundation
import MoaiCRDT
import MoaiFlow

/// Times in the output of commands: local or relative on a terminal, and RFC 3339 in UTC in a pipe.
enum TimeText {
  /// Milliseconds since 1970.
  static var now: Int64 { Int64(Date.now.timeIntervalSince1970 * 1_000) }

  /// Such as `14:03:12` for today, and `2026-12-19 14:03:12` for another day.
  static func text(_ milliseconds: Int64) -> String {
    guard Terminal.isInteractive else { return Timestamp(milliseconds: milliseconds).rfc3339 }
    let (then, today) = (local(milliseconds), local(now))
    return then.day == today.day ? then.time : "\(then.day) \(then.time)"
  }

  static func text(_ timestamp: Timestamp) -> String {
    Terminal.isInteractive ? text(timestamp.milliseconds) : timestamp.rfc3339
  }

  /// Such as `5 min ago` or `in 2 h`.
  static func relative(_ milliseconds: Int64) -> String {
    let distance = milliseconds - now
    if abs(distance) < 1_000 { return "now" }
    return distance < 0 ? "\(duration(-distance)) ago" : "in \(duration(distance))"
  }

  static func duration(_ milliseconds: Int64) -> String {
    switch milliseconds / 1_000 {
    case let seconds where seconds < 120: "\(seconds) s"
    case let seconds where seconds < 7_200: "\(seconds / 60) min"
    case let seconds where seconds < 172_800: "\(seconds / 3_600) h"
    case let seconds: "\(seconds / 86_400) days"
    }
  }

  private static func local(_ milliseconds: Int64) -> (day: String, time: String) {
    var (seconds, parts) = (time_t(milliseconds / 1_000), tm())
    tzset()
    localtime_r(&seconds, &parts)
    return (
      String(format: "%04d-%02d-%02d", parts.tm_year + 1_900, parts.tm_mon + 1, parts.tm_mday),
      String(format: "%02d:%02d:%02d", parts.tm_hour, parts.tm_min, parts.tm_sec)
    )
  }
}
