import Foundation
import MoaiFlowWorkspace

/// Writes a command's output to a private file, and leaves out the middle of long output.
struct BoundedLog: ~Copyable {
  private let file: CInt
  private var total = 0
  /// The latest output beyond the head. It is written by ``finish()``.
  private var tail: [UInt8] = []

  init(path: String) throws(WorkspaceError) {
    let descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw WorkspaceError("cannot write \(path)", code: errno) }
    file = descriptor
  }

  deinit { close(file) }

  mutating func append(_ bytes: [UInt8]) {
    let room = max(0, RunnerLimits.logHead - total)
    write(bytes.prefix(room))
    tail += bytes.dropFirst(room)
    if tail.count > 2 * RunnerLimits.logTail { tail = tail.suffix(RunnerLimits.logTail) }
    total += bytes.count
  }

  func finish() {
    let end = tail.suffix(RunnerLimits.logTail)
    let omitted = total - RunnerLimits.logHead - end.count
    if omitted > 0 { write(ArraySlice("\n[\(omitted) bytes omitted]\n".utf8)) }
    write(end)
  }

  /// The last bytes of a log, as text.
  static func excerpt(of path: String, bytes limit: Int) -> String {
    let contents = SmallFile.read(path) ?? []
    return (contents.count > limit ? "[…]\n" : "") + String(decoding: contents.suffix(limit), as: UTF8.self)
  }

  /// Output that does not fit on the disk is dropped. The supervisor reports the full disk.
  private func write(_ bytes: ArraySlice<UInt8>) {
    _ = bytes.withUnsafeBytes { $0.isEmpty ? 0 : Foundation.write(file, $0.baseAddress, $0.count) }
  }
}
