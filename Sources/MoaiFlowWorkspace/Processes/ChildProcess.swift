import Foundation
import Synchronization

/// A program that this process started.
///
/// The child gets default signal handling and no file descriptors other than those in its options, so it cannot
/// keep the parent's locks or sockets open. Releasing a `ChildProcess` does not stop the child.
///
/// swift-subprocess is not used because it ties a child to a closure, and a hub must outlive the process that starts it.
package final class ChildProcess: Sendable {
  package enum Output: Sendable {
    case discarded
    case inherited
    /// Readable with ``readLine(timeout:)`` and ``readToEnd(timeout:)``. Standard error can be captured only together
    /// with standard output, in the same pipe.
    case captured
    case appended(toFile: String)
  }

  package struct Options: Sendable {
    /// The child's whole environment.
    package var environment = ProcessInfo.processInfo.environment
    /// The child's standard input, at most ``inputLimit`` bytes.
    package var input: [UInt8] = []
    /// A file to use as standard input instead of ``input``.
    package var inputFile: String?
    /// Descriptors of this process, by the numbers from 0 to 9 that they get in the child. They override the standard
    /// streams. Pass a locked file to keep it locked until the child exits.
    package var descriptors: [CInt: CInt] = [:]
    package var output = Output.discarded
    package var errors = Output.discarded
    /// Starts the child in a new session, so that signals to the parent's terminal or process group do not reach it.
    package var isDetached = false

    package init(output: Output = .discarded, errors: Output = .discarded) {
      self.output = output
      self.errors = errors
    }
  }

  /// Input is written before the child starts, so it must fit into a pipe's buffer on every platform.
  package static let inputLimit = 16 << 10
  /// The most output that is captured, in bytes.
  package static let outputLimit = 256 << 20

  /// A new pipe is inheritable for a moment, so only one thread at a time may start a child.
  private static let spawning = Mutex(())

  package let id: Int32
  private let name: String
  private let outputPipe: CInt?
  private let exitStatus = Mutex<Int32?>(nil)

  /// Starts a program. A name without a slash is looked up in the `PATH` of `options.environment`.
  package init(_ command: [String], _ options: Options = Options()) throws(WorkspaceError) {
    guard let name = command.first, let program = ProgramPath(options.environment).find(name) else {
      throw WorkspaceError(
        .system, "cannot run \(command.first ?? "an empty command"): no such program; install it, or check your PATH")
    }
    guard options.input.count <= ChildProcess.inputLimit else {
      throw WorkspaceError(.usage, "cannot run \(name): its input exceeds \(ChildProcess.inputLimit) bytes")
    }
    (id, outputPipe) = try ChildProcess.spawning.withLock { _ throws(WorkspaceError) in
      var streams = ChildStreams()
      defer { streams.closeChildEnds() }
      do throws(WorkspaceError) {
        try streams.open(options, for: name)
        return (try streams.spawn(program, command, options), streams.capturedOutput)
      } catch {
        if let pipe = streams.capturedOutput { close(pipe) }
        throw error
      }
    }
    self.name = name
  }

  deinit {
    if let outputPipe { close(outputPipe) }
    // Reap a child that has already exited.
    _ = status
  }

  /// Runs a program to its end and returns its exit status and standard output.
  ///
  /// - Throws: if the program cannot be started, or is still running after `timeout`. It is killed in that case.
  package static func run(
    _ command: [String], _ options: Options = Options(), timeout: Duration
  ) throws(WorkspaceError) -> (status: Int32, output: [UInt8]) {
    var options = options
    options.output = .captured
    let deadline = ContinuousClock.now + timeout
    let child = try ChildProcess(command, options)
    defer { child.stop() }
    let output = try child.readToEnd(timeout: timeout)
    guard let status = child.wait(timeout: deadline - .now) else { throw child.timedOut }
    return (status, output)
  }

  /// Creates a pipe that a child inherits only through ``Options/descriptors``.
  package static func makePipe(for name: String) throws(WorkspaceError) -> (read: CInt, write: CInt) {
    try spawning.withLock { _ throws(WorkspaceError) in try ChildStreams.makePipe(for: name) }
  }

  // MARK: Supervising

  /// The exit code, or 128 plus the number of the signal that ended the child. Nil while it runs.
  package var status: Int32? { exitStatus.withLock { reap(into: &$0) } }

  package var isRunning: Bool { status == nil }

  /// Sends a signal, unless the child has exited and its process id may belong to another process.
  package func send(_ signal: Int32) {
    exitStatus.withLock { if reap(into: &$0) == nil { kill(id, signal) } }
  }

  /// Blocks until the child exits and returns its ``status``, or nil after `timeout`.
  @discardableResult
  package func wait(timeout: Duration) -> Int32? {
    let deadline = ContinuousClock.now + timeout
    var microseconds: UInt32 = 100
    while isRunning, ContinuousClock.now < deadline {
      usleep(microseconds)
      microseconds = min(microseconds * 2, 10_000)
    }
    return status
  }

  /// Sends SIGTERM, and SIGKILL if the child is still running after `grace`. Without a grace period, kills it at once.
  @discardableResult
  package func stop(grace: Duration = .zero) -> Int32? {
    if grace > .zero {
      send(SIGTERM)
      wait(timeout: grace)
    }
    send(SIGKILL)
    return wait(timeout: .seconds(10))
  }

  private func reap(into status: inout Int32?) -> Int32? {
    guard status == nil else { return status }
    var raw: Int32 = 0
    let result = waitpid(id, &raw, WNOHANG)
    if result == id {
      status = raw & 0x7F == 0 ? (raw >> 8) & 0xFF : 128 + (raw & 0x7F)
    } else if result < 0, errno == ECHILD {
      // This process inherited an ignored SIGCHLD, so the system discarded the status.
      status = 0
    }
    return status
  }

  // MARK: Captured output

  /// Reads one line without its line feed. Returns the rest of the output if that ends first.
  package func readLine(timeout: Duration) throws(WorkspaceError) -> String {
    let deadline = ContinuousClock.now + timeout
    var line: [UInt8] = []
    while line.count < 1 << 20, let byte = try read(upTo: 1, until: deadline).first, byte != UInt8(ascii: "\n") {
      line.append(byte)
    }
    return String(decoding: line, as: UTF8.self)
  }

  package func readToEnd(timeout: Duration) throws(WorkspaceError) -> [UInt8] {
    let deadline = ContinuousClock.now + timeout
    var output: [UInt8] = []
    while output.count <= ChildProcess.outputLimit {
      let part = try read(upTo: 64 << 10, until: deadline)
      if part.isEmpty { return output }
      output += part
    }
    throw WorkspaceError(.system, "the output of \(name) exceeds the limit of \(ChildProcess.outputLimit >> 20) MB")
  }

  /// The output that arrives within `timeout`, which may be none. Nil at the end of the output.
  package func readAvailable(waiting timeout: Duration) -> [UInt8]? {
    guard let outputPipe else { return nil }
    var request = pollfd(fd: outputPipe, events: Int16(POLLIN), revents: 0)
    guard poll(&request, 1, Int32(timeout / .milliseconds(1))) > 0 else { return [] }
    guard let part = try? read(upTo: 64 << 10, until: .now + .seconds(1)) else { return [] }
    return part.isEmpty ? nil : part
  }

  /// Returns no bytes at the end of the output.
  private func read(upTo count: Int, until deadline: ContinuousClock.Instant) throws(WorkspaceError) -> [UInt8] {
    guard let outputPipe else { return [] }
    var buffer = [UInt8](repeating: 0, count: count)
    while ContinuousClock.now < deadline {
      var request = pollfd(fd: outputPipe, events: Int16(POLLIN), revents: 0)
      guard poll(&request, 1, 50) > 0 else { continue }
      let length = Foundation.read(outputPipe, &buffer, count)
      if length >= 0 { return Array(buffer[..<length]) }
      guard errno == EINTR else { throw WorkspaceError("cannot read the output of \(name)", code: errno) }
    }
    throw timedOut
  }

  private var timedOut: WorkspaceError {
    WorkspaceError(.system, "\(name) timed out; check whether it hangs or waits for input, and try again")
  }
}
