import Dispatch
import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowHub
import Synchronization

/// JSON-RPC over standard input and output, a message a line (MCP, "stdio").
struct StandardSession {
  /// Requests that are answered at once; more wait in the pipe, and so does what would cancel them.
  private static let open = 1_000
  /// Bytes of a request that counts as one; a longer one counts as several, so that all of them take 256 MB at most.
  private static let requestBytes = 256 << 10
  /// Requests that listen for changes at once, beside those.
  private static let listeners = 64
  /// Bytes of a line. Of what is longer only what it says of itself is kept, and it is refused.
  private static let lineBytes = 4 << 20
  /// How long requests may take whose client has closed our input.
  private static let farewell = Duration.seconds(5)

  /// What the client sends.
  struct Input {
    fileprivate var reader = MessageReader(STDIN_FILENO, limit: StandardSession.lineBytes)
    /// A line that was read before the session.
    private(set) var first: MessageReader.Line?

    /// Reads the first line, which names the client. ``first`` is nil if the input ends or stays empty until the timeout.
    static func begun(timeout: Duration?) async -> Input {
      await withCheckedContinuation { continuation in
        Thread.detachNewThread {
          var input = Input()
          var request = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
          if poll(&request, 1, timeout.map { Int32($0.milliseconds) } ?? -1) != 0 { input.first = input.reader.next() }
          continuation.resume(returning: input)
        }
      }
    }

    var clientName: String? {
      guard case .whole(let bytes)? = first, let params = MCPMessage(reading: bytes).envelope["params"] else {
        return nil
      }
      return (params["clientInfo"] ?? params["_meta"]?["io.modelcontextprotocol/clientInfo"])?["name"]?.stringValue
    }
  }

  private let input: Input
  private let answer: @Sendable (MCPMessage) async -> StateValue?
  private let writer: MessageWriter
  private let requests: MCPPendingRequests
  private let lines: AsyncStream<MessageReader.Line>
  private let arriving: AsyncStream<MessageReader.Line>.Continuation

  init(
    _ input: Input, _ writer: MessageWriter, _ requests: MCPPendingRequests,
    answer: @escaping @Sendable (MCPMessage) async -> StateValue?
  ) {
    (lines, arriving) = AsyncStream.makeStream()
    self.input = input
    self.writer = writer
    self.requests = requests
    self.answer = answer
  }

  /// Does what the end of the input does.
  func end() { arriving.finish() }

  /// Until the input ends, and everything is answered.
  func run() async {
    let slots = DispatchSemaphore(value: StandardSession.open)
    @Sendable func free(_ count: Int) { for _ in 0..<count { slots.signal() } }
    Thread.detachNewThread { [input, arriving] in
      var (reader, first) = (input.reader, input.first)
      while let line = first ?? reader.next() {
        first = nil
        let count = StandardSession.slots(for: line)
        for _ in 0..<count { slots.wait() }
        guard case .enqueued = arriving.yield(line) else { return free(count) }
      }
      arriving.finish()
    }
    await withDiscardingTaskGroup { group in
      for await line in lines {
        // In the order in which they came, so that a cancellation finds what it cancels.
        let count = StandardSession.slots(for: line)
        guard let (answer, kind) = take(line) else {
          free(count)
          continue
        }
        // One that listens stays for long, and holds up nobody.
        if kind == .listens { free(count) }
        group.addTask {
          let answer = await answer.value
          writer.write(answer) { if kind != .listens { free(count) } }
        }
      }
      requests.cancelWaits()
      group.addTask {
        let end = ContinuousClock.now + StandardSession.farewell
        while !requests.isEmpty, ContinuousClock.now < end { try? await Task.sleep(for: .milliseconds(20)) }
        requests.cancelAll()
      }
    }
    await writer.finish()
  }

  private static func slots(for line: MessageReader.Line) -> Int {
    guard case .whole(let bytes) = line else { return 1 }
    return 1 + bytes.count / requestBytes
  }

  /// Begins to answer a message; nil: it is done.
  private func take(_ line: MessageReader.Line) -> (answer: Task<StateValue?, Never>, kind: MCPPendingRequests.Kind)? {
    let message: MCPMessage
    switch line {
    case .whole(let bytes):
      guard bytes.contains(where: { $0 != 0x20 && $0 != 0x09 && $0 != 0x0D }) else { return nil }
      message = MCPMessage(reading: bytes)
    case .tooLong(let scanner): message = MCPMessage(tooLong: scanner, limit: StandardSession.lineBytes)
    }
    let envelope = message.envelope
    if envelope["method"] == "notifications/cancelled", let id = envelope["params"]?["requestId"] {
      requests.cancel(id)
      return nil
    }
    let kind = envelope.requestKind
    if kind == .listens, requests.listeners >= StandardSession.listeners, let id = envelope["id"] {
      writer.write(
        MCPServer.error(id, .invalidRequest, "\(StandardSession.listeners) subscriptions are already open; cancel one"))
      return nil
    }
    return (requests.begin(envelope["id"], kind) { await answer(message) }, kind)
  }
}

/// Writes messages to standard output, a line each, never one into another. It has a thread of its own: a client that does not read
/// holds up nobody but itself.
final class MessageWriter: Sendable {
  /// News that wait for a client at most: one that does not read gets no more of them.
  private static let news = 1_000

  private let queue = DispatchQueue(label: "moai-flow.mcp.output")
  private let waiting = Atomic(0)

  /// - Parameters:
  ///   - message: nil: there is nothing to write.
  ///   - body: called when the client can have it.
  func write(_ message: StateValue?, then body: @escaping @Sendable () -> Void = {}) {
    guard let message else { return body() }
    let line = MCPRawID.line(message)
    waiting.wrappingAdd(1, ordering: .relaxed)
    queue.async { [self] in
      // A client that has gone reads nothing; the end of its input ends us.
      try? Terminal.write(line)
      waiting.wrappingSubtract(1, ordering: .relaxed)
      body()
    }
  }

  /// Writes what the client can do without.
  func tell(_ message: StateValue) { if waiting.load(ordering: .relaxed) < MessageWriter.news { write(message) } }

  /// Returns when everything is written.
  func finish() async {
    await withCheckedContinuation { continuation in queue.async { continuation.resume() } }
  }
}
