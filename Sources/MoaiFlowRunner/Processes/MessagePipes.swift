import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// The standard input and output of a supervised client. No operation blocks beyond its limit.
///
/// The runner keeps the client's ends open too, so writing never raises SIGPIPE. Named pipes would not do, because macOS
/// does not report their end to a client that polls.
struct MessagePipes: ~Copyable {
  struct Ends {
    let input: CInt
    let output: CInt
  }

  let clientEnds: Ends
  private var input: CInt?
  private let output: CInt
  private var unsent: [UInt8] = []
  /// The beginning of a line. Nil while the rest of a line that is too long is skipped.
  private var partial: [UInt8]? = []

  init() throws(WorkspaceError) {
    let toClient = try ChildProcess.makePipe(for: "the agent")
    let fromClient: (read: CInt, write: CInt)
    do { fromClient = try ChildProcess.makePipe(for: "the agent") } catch {
      for end in [toClient.read, toClient.write] { close(end) }
      throw error
    }
    for end in [toClient.write, fromClient.read] { _ = fcntl(end, F_SETFL, O_NONBLOCK) }
    clientEnds = Ends(input: toClient.read, output: fromClient.write)
    input = toClient.write
    output = fromClient.read
  }

  deinit {
    if let input { close(input) }
    for end in [output, clientEnds.input, clientEnds.output] { close(end) }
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
