import NIOCore

/// A request and its response, as the task that serves them sees them. It must send exactly one response.
struct Exchange: Sendable {
  let head: RequestHead
  /// The part of the body that has arrived and has not been read.
  private var unread: BodyPart?
  private var hasReadBody = false
  private let connection: NIOLoopBound<ConnectionHandler>

  init(_ head: RequestHead, body: BodyPart, _ connection: NIOLoopBound<ConnectionHandler>) {
    self.head = head
    unread = body
    self.connection = connection
  }

  /// Returns the next bytes of the request's body, or nil at its end.
  ///
  /// - Throws: a ``Problem`` if the body is malformed, is cut off or takes too long.
  mutating func readBody() async throws -> ByteBuffer? {
    guard !hasReadBody else { return nil }
    var part = unread.take()
    if part == nil {
      part = try await connection.eventLoop.flatSubmit { [connection] in connection.value.readBody() }.get()
    }
    hasReadBody = part?.isLast ?? true
    return part?.bytes
  }

  /// Sends a whole response.
  ///
  /// - Parameter willSend: called just before the client can see the response.
  func send(_ response: ByteBuffer, closing: Bool, willSend: @escaping @Sendable () -> Void) {
    connection.eventLoop.execute { [connection] in
      willSend()
      connection.value.endResponse(with: response, closing: closing)
    }
  }

  /// Sends the head of a response, and then its body as it is written.
  ///
  /// - Parameter willEnd: called before the client can see the end of the response.
  func stream(_ body: ResponseBody, after start: ByteBuffer, isEventStream: Bool, willEnd: () -> Void) async {
    let (connection, framing) = (connection, head.framing)
    // Every step goes through the event loop's queue, which keeps their order.
    let (writer, sink) = ResponseWriter.make { part in
      connection.eventLoop.execute { connection.value.send(framing.frame(part)) }
    }
    connection.eventLoop.execute { connection.value.beginStream(with: start, sink, isEventStream: isEventStream) }
    let isComplete = (try? await body(writer)) != nil
    willEnd()
    guard isComplete else { return head.client.channel.close(promise: nil) }
    send(framing.streamEnd, closing: false) {}
  }
}

/// The bytes of a request's body that have arrived since the last read.
struct BodyPart: Sendable {
  var bytes = ByteBuffer()
  var isLast = false
}
