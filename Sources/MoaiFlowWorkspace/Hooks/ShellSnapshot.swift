import Foundation
import MoaiCRDT
package import MoaiFlow

/// The state of other agents' reserved files before a shell command, to find out afterwards which ones it changed.
package struct ShellSnapshot: Sendable {
  static let folderName = "commands"

  private let path: String
  private let registry: SessionRegistry

  /// - Parameter key: identifies the tool call in both hooks.
  package init(key: String, in registry: SessionRegistry) {
    path = PathName.of("\(ShellSnapshot.folderName)/\(key)", in: registry.folder)
    self.registry = registry
  }

  package var exists: Bool { FileStamp(path) != nil }

  /// Saves nothing if other agents hold nothing.
  package func save(_ reserved: ReservedFiles, in root: String) {
    guard !reserved.others.isEmpty else { return }
    let header: StateValue = [
      "time": .int(FileStamp.now), "root": StateValue(root),
      "tokens": .array(reserved.others.map { StateValue($0.token.description) }),
    ]
    // NUL-separated and not JSON, because there can be thousands of entries and the agent is waiting.
    let stamps = reserved.scan(root).map { "\0\($0.value) \($0.key)" }.joined()
    SmallFile.replace(path, with: JSONWriter.bytes(header) + stamps.utf8)
  }

  /// Returns the reserved files that changed since ``save(_:in:)``, and deletes the snapshot.
  ///
  /// A holder may change its own files at the same time. A file is left out if it is as its holder's edit left it, or if
  /// the holder's own tool call overlapped and this command does not mention the file.
  package func changes(by command: String, reservations: [Reservation], writers: Set<AgentID>) -> [ReservedFiles
    .Conflict]
  {
    let parts = (SmallFile.read(path) ?? []).split(separator: 0)
    unlink(path)
    guard let header = parts.first.flatMap({ try? JSONParser().parse(Array($0)) }),
      let start = header["time"]?.intValue,
      let root = header["root"]?.stringValue
    else { return [] }
    // Only a reservation that was held for the whole time counts.
    let tokens = Set(header["tokens"]?.arrayValue?.compactMap(\.stringValue) ?? [])
    let held = reservations.filter { writers.contains($0.agent) || tokens.contains($0.token.description) }
    let reserved = ReservedFiles(held, writers: writers)

    let before = Set(parts.dropFirst().map { String(decoding: $0, as: UTF8.self) })
    let after = Set(reserved.scan(root).map { "\($0.value) \($0.key)" })
    let changed = Set(
      before.symmetricDifference(after).compactMap { entry -> String? in
        let name = String(decoding: entry.utf8.drop { $0 != UInt8(ascii: " ") }.dropFirst(), as: UTF8.self)
        // A scan that reaches its limit may not see the same files twice.
        guard let stamp = FileStamp(PathName.of(name, in: root)) else { return name }
        return before.contains("\(stamp) \(name)") || !before.contains(entry) && stamp.modified < start - 1_000_000_000
          ? nil : name
      })
    var summaries: [AgentID: ActivityLog.Summary] = [:]
    return changed.sorted().compactMap { name in
      guard let conflict = reserved.conflict(over: ProjectFile(name: name, root: root)) else { return nil }
      let (holder, path) = (conflict.reservation.agent, conflict.file.path)
      let activity = summaries[holder] ?? ActivityLog(of: holder, in: registry).summary(since: start)
      summaries[holder] = activity
      if activity.edited[path] == FileStamp(path)?.description ?? "" { return nil }
      let isMentioned = PathName.components(of: name).last.map { command.contains($0) } ?? false
      return (activity.editing.contains(path) || activity.ranCommand) && !isMentioned ? nil : conflict
    }
  }
}
