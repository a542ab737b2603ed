import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The facts that are needed to save a slot's work. After a crash, a process with other options reads them.
struct WorkRecord: Sendable {
  /// The ID of the ``SavedAttempt``.
  var attempt: String
  var title: String
  /// The commit on which the work is based.
  var base: ObjectID
  /// When the agent first started, in nanoseconds since 1970 on the file system's clock.
  var startTime: Int64 = 0
  var copiedPaths: Set<String> = []
  /// The sizes of the copied files that count as secrets, by their blob IDs.
  var secrets: [ObjectID: Int] = [:]
  /// The files that the setup command created and that git does not ignore.
  var setupOutput: Set<String> = []
  /// The ignored files and folders that existed before the agent started. Folders end in a slash.
  var ignored: Set<String> = []

  /// Whether a file is not the agent's work, even if the agent stages it or stops ignoring it.
  func excludes(_ path: String, status: stat?) -> Bool {
    if copiedPaths.contains(path) || setupOutput.contains(path) { return true }
    guard let status, status.changeTime <= startTime else { return false }
    return ignored.contains(path)
      || path.utf8.indices.contains { index in
        path.utf8[index] == UInt8(ascii: "/") && ignored.contains(String(decoding: path.utf8[...index], as: UTF8.self))
      }
  }

  /// NUL-separated fields. The first letter of each list entry names its list.
  var bytes: [UInt8] {
    var fields = [attempt, title, base, "\(startTime)"]
    fields += copiedPaths.map { "c\($0)" } + secrets.map { "s\($0.key) \($0.value)" }
    fields += setupOutput.map { "o\($0)" } + ignored.map { "i\($0)" }
    return fields.nulSeparated
  }
}

extension WorkRecord {
  init?(_ bytes: [UInt8]) {
    func text(_ bytes: ArraySlice<UInt8>) -> String { String(decoding: bytes, as: UTF8.self) }
    let fields = bytes.split(separator: 0)
    guard fields.count >= 4, bytes.last == 0, let time = Int64(text(fields[3])) else { return nil }
    self.init(attempt: text(fields[0]), title: text(fields[1]), base: text(fields[2]), startTime: time)
    for field in fields.dropFirst(4) {
      let entry = text(field.dropFirst())
      switch text(field.prefix(1)) {
      case "c": copiedPaths.insert(entry)
      case "o": setupOutput.insert(entry)
      case "i": ignored.insert(entry)
      default: secrets[String(entry.prefix(while: \.isHexDigit))] = Int(entry.drop(while: \.isHexDigit).dropFirst())
      }
    }
  }
}
