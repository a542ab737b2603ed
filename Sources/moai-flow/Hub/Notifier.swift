import Foundation
import Logging
import MoaiCRDT
import MoaiFlow
import MoaiFlowHub
import MoaiFlowRunner
import MoaiFlowWorkspace
import Synchronization

/// Runs the user's notification command for the events of a hub's swarms, one at a time.
///
/// A hub claims an event in the journal before it runs the command, so no other hub repeats it. If the hub crashes in
/// between, or the command fails, that notification is lost.
final class Notifier: Sendable {
  private static let interval = Duration.milliseconds(500)
  /// The most notifications for one swarm before the next swarm gets its turn.
  private static let batch = 10

  private let project: String?
  private let logger: Logger
  private let isEnabled = Atomic(NotifySetting().command != nil)
  /// The positions up to which the open swarms have no unsent notifications.
  private let checked = Mutex<[Epoch: Revision]>([:])

  init(project: String?, logger: Logger) {
    self.project = project
    self.logger = logger
  }

  /// Whether a swarm at this position may have events that still need a notification.
  func isBehind(_ position: Cursor) -> Bool {
    isEnabled.load(ordering: .relaxed) && checked.withLock { $0[position.epoch] } != position.revision
  }

  func run(for hub: Hub) async {
    let setting = NotifySetting()
    var previous: Set<Epoch> = []
    while (try? await Task.sleep(for: Notifier.interval)) != nil {
      let command = setting.command
      isEnabled.store(command != nil, ordering: .relaxed)
      guard let command else { continue }
      let swarms = await hub.openSwarms
      // A swarm that is closing needs its position for one more round.
      let kept = exchange(&previous, with: Set(swarms.map(\.epoch))).union(previous)
      checked.withLock { $0 = $0.filter { kept.contains($0.key) } }
      for swarm in swarms {
        guard let position = try? await swarm.status().cursor, isBehind(position) else { continue }
        // After an error, the next round tries again.
        guard (try? await notify(of: swarm, with: command)) == .caughtUp else { continue }
        checked.withLock { $0[position.epoch] = position.revision }
      }
    }
  }

  private enum Progress { case caughtUp, more }

  private func notify(of swarm: Swarm, with command: String) async throws(SwarmError) -> Progress {
    // A malformed record of a run must not silence the other events.
    let runs = (try? await RunnerState(swarm.state).endNotifications()) ?? []
    for _ in 0..<Notifier.batch where !Task.isCancelled {
      guard let notification = try await swarm.claimNotification(including: runs) else { return .caughtUp }
      let event: StateValue = [
        "event": StateValue(notification.kind.rawValue), "id": StateValue(notification.id),
        "time": StateValue(Timestamp(milliseconds: notification.time).rfc3339), "text": StateValue(notification.text),
        "swarm": .string(swarm.name.name), "project": project.map { StateValue($0) } ?? .null,
        "subject": notification.subject,
      ]
      let status: Int32? = await withCheckedContinuation { continuation in
        Thread.detachNewThread {
          continuation.resume(returning: try? NotifySetting.run(command, event: event.objectValue ?? .empty))
        }
      }
      guard status != 0 else { continue }
      let result = status.map { "exit status \($0)" } ?? "timed out or could not start"
      logger.warning(
        "the notification command failed", metadata: ["event": "\(notification.id)", "result": "\(result)"])
    }
    return .more
  }
}
