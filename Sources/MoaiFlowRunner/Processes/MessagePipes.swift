import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// The standard input and output of a supervised client, as two named pipes. No operation blocks beyond its limit.
///
/// Both pipes are opened for reading and writing. Opening them then never waits for the client, and writing never raises
/// SIGPIPE.
struct MessagePipes: ~Copyable {
  let inputPath: String
  let outputPath: String
  private var input: CInt?
  private let output: CInt
  private var unsent: [UInt8] = []
  /// The beginning of a line. Nil while the rest of a line that is too long is skipped.
  private var partial: [UInt8]? = []

  init(in slot: Slot) throws(WorkspaceError) {
    let paths = (input: slot.path("agent-input"), output: slot.path("agent-output"))
    let input = try MessagePipes.create(paths.input)
    let output: CInt
    do { output = try MessagePipes.create(paths.output) } catch {
      close(input)
      throw error
    }
    (inputPath, outputPath, self.input, self.output) = (paths.input, paths.output, input, output)
  }

  deinit {
    if let input { close(input) }
    close(output)
  }

  private static func create(_ path: String) throws(WorkspaceError) -> CInt {
    unlink(path)
    let descriptor = mkfifo(path, 0o600) == 0 ? open(path, O_RDWR | O_NONBLOCK | O_CLOEXEC) : -1
    guard descriptor >= 0 else { throw WorkspaceError("cannot create the pipe \(path)", code: errno) }
    return descriptor
  }

  var isOpen: Bool { input != nil }

  /// Writes what the pipe accepts, and keeps the rest for the next call.
  mutating func send(_ messages: [StateValue]) {
    guard let input else { return }
    // A client that keeps asking without reading must not fill the memory.
    if unsent.count < RunnerLimits.messageBytes { unsent += messages.flatMap { (JSONWriter.text($0) + "\n").utf8 } }
    guard !unsent.isEmpty else { return }
    unsent.removeFirst(max(0, write(input, unsent, unsent.count)))
  }

  /// Clients exit at the end of their input.
  mutating func closeInput() {
    if let input { close(input) }
    input = nil
  }

  /// The lines that the new output completes. Nil if no output arrived.
  mutating func receive(waiting limit: Duration) -> [[UInt8]]? {
    var request = pollfd(fd: output, events: Int16(POLLIN), revents: 0)
    guard poll(&request, 1, Int32(limit.milliseconds)) > 0 else { return nil }
    var buffer = [UInt8](repeating: 0, count: 64 << 10)
    let count = read(output, &buffer, buffer.count)
    guard count > 0 else { return nil }
    var lines: [[UInt8]] = []
    for (index, part) in buffer[..<count].split(separator: 10, omittingEmptySubsequences: false).enumerated() {
      if index > 0, let line = exchange(&partial, with: []), !line.isEmpty { lines.append(line) }
      partial?.append(contentsOf: part)
      if partial?.count ?? 0 > RunnerLimits.messageBytes { partial = nil }
    }
    return lines
  }
}
