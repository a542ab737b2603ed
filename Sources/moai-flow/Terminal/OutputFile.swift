import Foundation
import MoaiFlow
import MoaiFlowClient

/// Where lines go: standard output, or a file that appears under its name when it is complete.
final class OutputFile {
  /// Bytes that wait for one write.
  private static let bufferSize = 256 * 1024

  private let path: String?
  private let draft: DraftFile?
  private let handle: FileHandle
  private var buffer: [UInt8] = []

  /// - Parameter path: nil for standard output.
  init(path: String?) throws(Failure) {
    self.path = path
    guard let path else {
      (draft, handle) = (nil, .standardOutput)
      return
    }
    guard let draft = DraftFile(for: path) else {
      throw Failure(
        .engine,
        "\(path) cannot be written: \(String(cString: strerror(errno))); check that its folder exists and is writable")
    }
    (self.draft, handle) = (draft, draft.handle)
  }

  func write(_ json: StateValue) throws(Failure) {
    buffer.append(contentsOf: JSONWriter.bytes(json, style: .spaced))
    buffer.append(UInt8(ascii: "\n"))
    if buffer.count >= OutputFile.bufferSize { try flush() }
  }

  /// Makes a file durable and gives it its name, in place of another one of that name.
  func finish() throws(Failure) {
    try flush()
    guard let path, let draft else { return }
    do { try draft.finish(as: path) } catch { throw cannotWrite(error) }
  }

  /// Removes what was written to a file so far.
  func abandon() { draft?.abandon() }

  private func flush() throws(Failure) {
    if path == nil {
      try Terminal.write(buffer)
    } else {
      do { try handle.write(contentsOf: Data(buffer)) } catch { throw cannotWrite(error) }
    }
    buffer.removeAll(keepingCapacity: true)
  }

  private func cannotWrite(_ error: any Error) -> Failure {
    Failure(.engine, "\(path ?? "standard output") cannot be written: \(error.localizedDescription)")
  }
}
