import DequeModule
import NIOCore

/// Writes a streamed body. The body ends when the function returns. If it throws, the connection is cut.
typealias ResponseBody = @Sendable (ResponseWriter) async throws -> Void

/// Sends the parts of a streamed body.
struct ResponseWriter: Sendable {
  typealias Sink = NIOAsyncWriter<ByteBuffer, Delegate>.Sink

  struct Delegate: NIOAsyncWriterSinkDelegate {
    let send: @Sendable (ByteBuffer) -> Void

    func didYield(_ part: ByteBuffer) { send(part) }
    func didYield(contentsOf parts: Deque<ByteBuffer>) { for part in parts { send(part) } }
    func didTerminate(error: (any Error)?) {}
  }

  private let writer: NIOAsyncWriter<ByteBuffer, Delegate>

  /// Returns a writer, and the sink with which the connection pauses and ends it.
  static func make(send: @escaping @Sendable (ByteBuffer) -> Void) -> (writer: ResponseWriter, sink: Sink) {
    let new = NIOAsyncWriter.makeWriter(isWritable: true, finishOnDeinit: true, delegate: Delegate(send: send))
    return (ResponseWriter(writer: new.writer), new.sink)
  }

  /// Waits while the client is behind with reading.
  ///
  /// - Throws: if the connection has closed, or the task is cancelled while it waits.
  func write(_ part: ByteBuffer) async throws { try await writer.yield(part) }

  func write(contentsOf parts: [ByteBuffer]) async throws { try await writer.yield(contentsOf: parts) }
}
