import Foundation
import MoaiFlowWorkspace

/// Writes a command's output to a private file, without known secrets and without the middle of long output.
struct BoundedLog: ~Copyable {
  private let file: CInt
  private let redactor: Redactor
  private var total = 0
  /// The head's last line, until it is complete. A secret may span two reads.
  private var line: [UInt8] = []
  /// The latest output beyond the head. It is written by ``finish()``.
  private var tail: [UInt8] = []

  init(path: String, redactor: Redactor) throws(WorkspaceError) {
    let descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw WorkspaceError("cannot write \(path)", code: errno) }
    (file, self.redactor) = (descriptor, redactor)
  }

  deinit { close(file) }

  mutating func append(_ bytes: [UInt8]) {
    let room = max(0, RunnerLimits.logHead - total)
    line += bytes.prefix(room)
    let end = redactor.secrets.isEmpty ? line.count : bytes.prefix(room).contains(10) ? line.lastIndex(of: 10) ?? 0 : 0
    write(line[..<end])
    line.removeFirst(end)
    tail += bytes.dropFirst(room)
    if tail.count > 2 * RunnerLimits.logTail { tail = tail.suffix(RunnerLimits.logTail) }
    total += bytes.count
  }

  func finish() {
    let end = tail.suffix(RunnerLimits.logTail)
    let omitted = total - RunnerLimits.logHead - end.count
    guard omitted > 0 else { return write(line + end) }
    // A secret that is cut in two would not be recognized, so the bytes at both cuts go too.
    let margin = min(redactor.secrets.first?.utf8.count ?? 0, 4_096)
    let (head, rest) = (redactor.redact(Data(line)).dropLast(margin), redactor.redact(Data(end)).dropFirst(margin))
    write(ArraySlice(head + Data("\n[\(omitted + 2 * margin) bytes omitted]\n".utf8) + rest))
  }

  /// The last bytes of a log, as text.
  static func excerpt(of path: String, bytes limit: Int) -> String {
    let contents = SmallFile.read(path) ?? []
    return (contents.count > limit ? "[…]\n" : "") + String(decoding: contents.suffix(limit), as: UTF8.self)
  }

  /// Output that does not fit on the disk is dropped. The supervisor reports the full disk.
  private func write(_ bytes: ArraySlice<UInt8>) {
    guard !bytes.isEmpty else { return }
    _ = redactor.redact(Data(bytes)).withUnsafeBytes { Foundation.write(file, $0.baseAddress, $0.count) }
  }
}
