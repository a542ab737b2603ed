import Foundation

/// Copies the growing log of a command into an attempt's transcript.
struct LogTail {
  let path: String
  let kind: TranscriptEntry.Kind
  private var offset = 0

  init(path: String, kind: TranscriptEntry.Kind) { (self.path, self.kind) = (path, kind) }

  /// - Parameter isFinal: whether the command has ended, so that an incomplete line is copied too.
  mutating func copy(to log: AttemptLog?, isFinal: Bool) {
    guard let log, case let file = open(path, O_RDONLY | O_CLOEXEC), file >= 0 else { return }
    defer { close(file) }
    while lseek(file, 0, SEEK_END) > offset {
      var bytes = [UInt8](repeating: 0, count: RunnerLimits.transcriptEntry)
      let count = pread(file, &bytes, bytes.count, off_t(offset))
      let lines = bytes[..<max(0, count)].lastIndex(of: 10).map { $0 + 1 }
      guard count > 0, let length = lines ?? (isFinal || count == bytes.count ? count : nil) else { return }
      log.add(kind, String(decoding: bytes[..<length], as: UTF8.self))
      offset += length
    }
  }
}
