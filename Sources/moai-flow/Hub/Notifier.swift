import Foundation
import Logging
import MoaiCRDT
import MoaiFlow
import MoaiFlowHub
import MoaiFlowRunner
import MoaiFlowWorkspace

/// Runs the user's notification command for the events of a hub's swarms, one at a time.
///
/// A hub claims an event in the journal before it runs the command, so no other hub repeats it. If the hub crashes in
/// between, or the command fails, that notification is lost.
struct Notifier {
  private static let interval = Duration.milliseconds(500)
  /// The most notifications for one swarm before the next swarm gets its turn.
  private static let batch = 10

  let hub: Hub
  let project: String?
  let logger: Logger

  func run() async {
    let setting = NotifySetting()
    var checked: [SwarmName: Revision] = [:]
    while (try? await Task.sleep(for: Notifier.interval)) != nil {
      guard let command = setting.command else { continue }
      for swarm in await hub.openSwarms {
        guard let revision = try? await swarm.status().revision, checked[swarm.name] != revision else { continue }
        // After an error, the next round tries again.
        if (try? await notify(of: swarm, with: command)) == .caughtUp { checked[swarm.name] = revision }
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
