import Foundation
import MoaiCRDT
import MoaiFlow

/// An instant as people write it: RFC 3339, as programs print it, or a duration from now.
enum InstantText {
  /// Milliseconds since 1970.
  static func milliseconds(_ text: String, of option: String) throws(Failure) -> Int64 {
    if let duration = try? DurationText.milliseconds(text, of: option) {
      return Int64(Date.now.timeIntervalSince1970 * 1_000) + duration
    }
    do { return try Timestamp(rfc3339: text).milliseconds } catch {
      throw Failure(.usage, "\(option) must be a duration from now, such as 10m, or a time, not \(text): \(error)")
    }
  }
}
