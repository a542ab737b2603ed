package import Foundation
import MoaiCRDT
package import MoaiFlow

/// The recent tool calls of an agent, as its hooks saw them.
///
/// The agent's MCP server watches the log and renews the agent's leases while it changes. Other agents' hooks read it to
/// tell whether the agent changed a file itself.
package struct ActivityLog: Sendable {
  package enum Event: Sendable {
    case willEdit(ProjectFile)
    case didEdit(ProjectFile)
    case commandStarted
    case commandFinished
    case sessionEnded
    case other
  }

  static let folderName = "activity"
  /// The size in bytes at which the older half is dropped.
  private static let limit: Int64 = 128 << 10

  private let path: String

  package init(of agent: AgentID, in registry: SessionRegistry) {
    path = PathName.of("\(ActivityLog.folderName)/\(agent)", in: registry.folder)
  }

  /// Changes whenever an event is recorded.
  package var stamp: FileStamp? { FileStamp(path) }

  /// Whether the last event is the start of a shell command.
  package var isCommandRunning: Bool {
    SmallFile.read(path)?.reversed().starts(with: "\"started\"]\n".utf8.reversed()) ?? false
  }

  /// Whether the last event is the end of the agent's session, and happened after `time`.
  package func hasSessionEnded(after time: Date) -> Bool {
    let start = Int64(time.timeIntervalSince1970 * 1e9)
    // The file's own time can lag behind the clock.
    guard let stamp, stamp.modified > start - 2_000_000_000,
      let line = SmallFile.read(path)?.suffix(64).split(separator: UInt8(ascii: "\n")).last,
      let entry = (try? JSONParser().parse(Array(line)))?.arrayValue
    else { return false }
    return entry.last == "ended" && entry.first?.intValue ?? 0 > start
  }

  package func record(_ event: Event) {
    if let size = stamp?.size, size > ActivityLog.limit, let bytes = SmallFile.read(path) {
      SmallFile.replace(path, with: Array(bytes.suffix(bytes.count / 2)))
    }
    let what: String =
      switch event {
      case .willEdit(let file): "edit " + file.path
      case .didEdit(let file): "edited " + file.path
      case .commandStarted: "started"
      case .commandFinished: "finished"
      case .sessionEnded: "ended"
      case .other: ""
      }
    var entry: [StateValue] = [.int(FileStamp.now), StateValue(what)]
    if case .didEdit(let file) = event { entry.append(StateValue(FileStamp(file.path)?.description ?? "")) }
    SmallFile.append(.array(entry), to: path)
  }

  /// What an agent did during a period.
  struct Summary {
    /// The state in which each finished edit left its file, by absolute path. Empty for a deleted file.
    var edited: [String: String] = [:]
    /// The absolute paths of the edits that have not finished.
    var editing: Set<String> = []
    var ranCommand = false
  }

  /// - Parameter start: nanoseconds since 1970.
  func summary(since start: Int64) -> Summary {
    var summary = Summary()
    var isCommandRunning = false
    for entry in SmallFile.jsonLines(path).compactMap(\.arrayValue) where entry.count >= 2 {
      guard let time = entry[0].intValue, let what = entry[1].stringValue else { continue }
      if what == "started" || what == "finished" {
        isCommandRunning = what == "started"
        summary.ranCommand = summary.ranCommand || time >= start
      } else if what.hasPrefix("edited ") {
        let file = String(what.dropFirst("edited ".count))
        summary.editing.remove(file)
        if time >= start { summary.edited[file] = entry.last?.stringValue }
      } else if what.hasPrefix("edit "), time >= start - 2_000_000_000 {
        // The pre-tool hook runs shortly before its edit.
        summary.editing.insert(String(what.dropFirst("edit ".count)))
      }
    }
    summary.ranCommand = summary.ranCommand || isCommandRunning
    return summary
  }

  func remove() { unlink(path) }
}
