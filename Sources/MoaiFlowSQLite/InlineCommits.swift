import Foundation
import Synchronization

/// Decides whether a small append may commit on its caller's thread (decision 0027).
///
/// That saves waking two threads, which takes as long as the commit on a fast disk. It blocks a thread of Swift's pool,
/// so only one commit in the process does it at a time, and only while the disk is fast.
final class InlineCommits: Sendable {
  /// A larger batch shares the cost of the writer's thread among its callers.
  static let largestAppend = (entries: 4, bytes: 64 << 10)
  private static let slowMicroseconds = 1_000
  /// With one core, the pool has no other thread.
  private static let hasSpareThread = ProcessInfo.processInfo.activeProcessorCount > 1
  private static let isThreadTaken = Atomic(false)

  /// The time of the slowest recent commit. It halves with each faster one.
  private let microseconds = Atomic(InlineCommits.slowMicroseconds)

  var isQuick: Bool { Self.hasSpareThread && microseconds.load(ordering: .relaxed) < Self.slowMicroseconds }

  /// Records the time of a commit, on whichever thread it ran. Commits never overlap.
  func note(_ duration: Duration) {
    let latest = Int(duration / .microseconds(1))
    microseconds.store(max(latest, microseconds.load(ordering: .relaxed) / 2), ordering: .relaxed)
  }

  /// Calls `body` if the calling thread may block for a commit, and returns whether it did.
  func borrowThread(_ body: () -> Void) -> Bool {
    guard isQuick, !Self.isThreadTaken.exchange(true, ordering: .acquiring) else { return false }
    defer { Self.isThreadTaken.store(false, ordering: .releasing) }
    body()
    return true
  }
}
