import Foundation
import MoaiCRDT
package import MoaiFlow
import MoaiFlowWorkspace

/// The private folder with the records and transcripts of a swarm's latest attempts on this machine.
///
/// Each attempt has a folder with the files `run.json` and `transcript.jsonl`. Its runner locks the transcript until it ends.
package struct AttemptFolder: Sendable {
  static let recordName = "run.json"
  static let transcriptName = "transcript.jsonl"
  /// The most bytes that one call reads from a transcript. It exceeds the longest line, even if all of it is escaped.
  private static let pageBytes = 2 << 20

  package let path: String

  /// - Parameter parent: the data folder, or the project's ``SlotFolder`` if the hub is elsewhere.
  package init(of swarm: SwarmName, in parent: String) { path = "\(parent)/runs/\(swarm)" }

  /// The latest run's report, as the body of a pull request.
  var reportFile: String { PathName.of("report.md", in: path) }

  /// Newest first.
  private var numbers: [Int] {
    PrivateFiles.names(in: path).compactMap(AttemptFolder.number).sorted(by: >)
  }

  private static func number(of id: String) -> Int? {
    Int(id.dropFirst()).flatMap { id == "r\($0)" && 1..<Int.max / 2 ~= $0 ? $0 : nil }
  }

  /// Newest first.
  package func list(limit: Int = .max) -> [AttemptRecord] { numbers.prefix(limit).compactMap { record(of: "r\($0)") } }

  package func record(of id: String) -> AttemptRecord? {
    guard AttemptFolder.number(of: id) != nil else { return nil }
    // The lock is tested first. An attempt that ends in between has written its outcome by then.
    let isLocked = isLocked(id)
    guard
      var record = SmallFile.json("\(path)/\(id)/\(AttemptFolder.recordName)").flatMap({
        try? AttemptRecord.form.read(json: $0)
      })
    else {
      return nil
    }
    if record.isActive, !isLocked {
      record.phase = .crashed
      record.outcome = "the runner crashed"
      record.endedAt = record.phaseStartedAt
      record.queuedAt = nil
      record.cost.isIncomplete = true
    }
    return record
  }

  private func isLocked(_ id: String) -> Bool {
    let file = open("\(path)/\(id)/\(AttemptFolder.transcriptName)", O_RDONLY | O_CLOEXEC)
    guard file >= 0 else { return false }
    defer { close(file) }
    return flock(file, LOCK_SH | LOCK_NB) != 0
  }

  /// The whole lines from a byte offset on, and the offset after them.
  package func transcript(of id: String, from offset: Int) -> (entries: [StateValue], next: Int) {
    guard AttemptFolder.number(of: id) != nil,
      case let file = open("\(path)/\(id)/\(AttemptFolder.transcriptName)", O_RDONLY | O_CLOEXEC), file >= 0
    else { return ([], offset) }
    defer { close(file) }
    var bytes = [UInt8](
      repeating: 0, count: min(AttemptFolder.pageBytes, max(0, Int(lseek(file, 0, SEEK_END)) - offset)))
    let count = pread(file, &bytes, bytes.count, off_t(offset))
    guard count > 0, let end = bytes[..<count].lastIndex(of: 10) else { return ([], offset) }
    return (bytes[..<end].split(separator: 10).compactMap { try? JSONParser().parse(Array($0)) }, offset + end + 1)
  }

  /// Creates the folder of a new attempt, and returns its ID.
  func create() throws(WorkspaceError) -> String {
    try PrivateFiles.makeFolder(path)
    let numbers = numbers
    for old in numbers.dropFirst(RunnerLimits.attemptCount - 1) where !isLocked("r\(old)") {
      try? PrivateFiles.remove("\(path)/r\(old)")
    }
    var number = (numbers.first ?? 0) + 1
    while mkdir("\(path)/r\(number)", 0o700) != 0 {
      guard errno == EEXIST else { throw WorkspaceError("cannot create a folder in \(path)", code: errno) }
      number += 1
    }
    return "r\(number)"
  }
}
