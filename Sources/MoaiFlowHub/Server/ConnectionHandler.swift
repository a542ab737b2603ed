import HTTPTypes
import MoaiFlow
import NIOCore
import NIOHTTP1

/// Serves the requests of one connection, one at a time and in order. It follows SwiftNIO's request decoder.
///
/// It stops reading while requests are queued or a body is unread, and starts no request while the client is behind
/// with reading. A connection therefore holds a bounded amount of memory.
final class ConnectionHandler: ChannelDuplexHandler {
  typealias InboundIn = HTTPServerRequestPart
  typealias OutboundIn = IOData
  typealias OutboundOut = IOData

  /// A request, from its head until both its body and its response have ended.
  private final class Request {
    enum Phase { case queued, running, answered }

    let head: Result<RequestHead, Problem>
    var phase = Phase.queued
    var unread = BodyPart()
    var bodyBytes = 0
    /// Why the rest of the body will not arrive.
    var failure: Problem?
    /// The task that waits for more of the body.
    var reader: EventLoopPromise<BodyPart>?
    var stream: ResponseWriter.Sink?
    var bodyTimer: Scheduled<Void>?

    init(_ head: Result<RequestHead, Problem>) { self.head = head }

    var isReceived: Bool { unread.isLast }
    var isLast: Bool { if case .success(let head) = head { head.framing.isLast } else { true } }

    /// Passes the unread bytes or the failure to a task that waits for them.
    func wakeReader() {
      guard reader != nil else { return }
      if let failure {
        reader.take()?.fail(failure)
      } else if unread.bytes.readableBytes > 0 || isReceived {
        reader.take()?.succeed(takeUnread())
      }
    }

    func takeUnread() -> BodyPart { exchange(&unread, with: BodyPart(isLast: isReceived)) }
  }

  /// Reading pauses at this many unread bytes of a body.
  private static let unreadLimit = 65_536
  /// How long to discard input after the last response. Closing earlier resets a client that is still sending.
  private static let lingerTime = TimeAmount.seconds(1)
  /// How long a slow client or proxy may take to read a response.
  private static let sendTimeout = TimeAmount.minutes(10)

  private let client: ClientConnection
  private let hub: HubContext
  private let workers: RequestWorkers
  private let monitor: SendMonitor
  private let idleTimeout: TimeAmount
  private var context: ChannelHandlerContext?
  /// Oldest first. Only the first one can have started.
  private var requests = CircularBuffer<Request>(initialCapacity: 2)
  /// The request whose body is arriving.
  private var receiving: Request?
  /// False after the head of the connection's last request, and at the end of the input.
  private var expectsRequests = true
  private var isInputClosed = false
  /// True after the last response.
  private var isEnding = false
  private var isShuttingDown = false
  private var hasDeferredRead = false
  private var lastUsed = NIODeadline.now()
  private var idleTimer: Scheduled<Void>?
  private var closeTimer: Scheduled<Void>?

  init(for client: ClientConnection, _ hub: HubContext, _ workers: RequestWorkers, _ monitor: SendMonitor) {
    (self.client, self.hub, self.workers, self.monitor) = (client, hub, workers, monitor)
    idleTimeout = TimeAmount(hub.configuration.idleTimeout)
  }

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    closeIfIdle(after: idleTimeout)
  }

  func handlerRemoved(context: ChannelHandlerContext) {
    self.context = nil
    idleTimer.take()?.cancel()
    closeTimer.take()?.cancel()
    dropRequests()
    client.didDisconnect()
  }

  // MARK: Requests

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    switch unwrapInboundIn(data) {
    case .head(let head):
      guard expectsRequests else { return }
      receiving = enqueue(Result { () throws(Problem) in try RequestHead(head, from: client) })
    case .body(let bytes):
      guard let request = receiving else { return }
      request.bodyBytes += bytes.readableBytes
      if request.phase == .answered {
        if request.bodyBytes > hub.configuration.discardedBytes { context.close(promise: nil) }
      } else if request.unread.bytes.readableBytes == 0 {
        request.unread.bytes = bytes
      } else {
        request.unread.bytes.writeImmutableBuffer(bytes)
      }
    case .end:
      guard let request = receiving.take() else { return }
      request.unread.isLast = true
      request.bodyTimer.take()?.cancel()
      request.wakeReader()
      advance()
    }
  }

  /// A request starts at its end, or here if its body takes more than one read.
  func channelReadComplete(context: ChannelHandlerContext) {
    guard let request = receiving else { return }
    request.wakeReader()
    advance()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    // The decoder repeats this for each read after a parser error. The earlier requests still need their responses.
    if case ByteToMessageDecoderError.dataReceivedInErrorState = error { return }
    guard let error = error as? HTTPParserError else { return context.close(promise: nil) }
    if let request = receiving {
      fail(request, with: .brokenBody)
    } else if expectsRequests {
      enqueue(.failure(Problem(error)))
      advance()
    }
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if event as? ChannelEvent == .inputClosed {
      // The client still gets the responses to the requests that it has sent.
      (isInputClosed, expectsRequests) = (true, false)
      client.didDisconnect()
      if let request = receiving { fail(request, with: .brokenBody) }
    } else if event is ChannelShouldQuiesceEvent {
      isShuttingDown = true
      close(after: TimeAmount(hub.configuration.shutdownLimit))
    }
    advance()
  }

  func read(context: ChannelHandlerContext) {
    hasDeferredRead = requests.count > 1 || receiving?.unread.bytes.readableBytes ?? 0 >= Self.unreadLimit
    if !hasDeferredRead { context.read() }
  }

  /// Waits for more of the running request's body.
  func readBody() -> EventLoopFuture<BodyPart> {
    let loop = client.channel.eventLoop
    guard let request = requests.first else { return loop.makeFailedFuture(Problem.brokenBody) }
    let reader = loop.makePromise(of: BodyPart.self)
    request.reader = reader
    request.wakeReader()
    advance()
    return reader.futureResult
  }

  @discardableResult
  private func enqueue(_ head: Result<RequestHead, Problem>) -> Request {
    let request = Request(head)
    requests.append(request)
    // No request after `Connection: close` may be processed (RFC 9112, section 9.6).
    if request.isLast { expectsRequests = false }
    return request
  }

  /// Gives up on the rest of a body. The connection must then end, because the next request's start is unknown.
  private func fail(_ request: Request, with problem: Problem) {
    (receiving, expectsRequests) = (nil, false)
    request.failure = problem
    request.failure?.closesConnection = true
    request.wakeReader()
    advance()
  }

  /// Makes all the progress that is possible. Call it after each change of state.
  private func advance() {
    guard let context else { return }
    if isShuttingDown, requests.first?.phase != .running { dropRequests() }
    if let first = requests.first, first.phase == .answered, first.isReceived || first.failure != nil {
      requests.removeFirst().bodyTimer?.cancel()
    }
    if let first = requests.first {
      if first.phase == .queued, context.channel.isWritable { start(first, context) }
    } else if !expectsRequests {
      end(context)
    }
    if hasDeferredRead { read(context: context) }
  }

  private func start(_ request: Request, _ context: ChannelHandlerContext) {
    request.phase = .running
    monitor.isStream = false
    switch request.head {
    case .failure(let problem):
      let response = ResponseFraming(isLast: true)
        .encode(HubResponse(problem), requestID: hub.newRequestID(), date: hub.date.text(at: hub.now()))
      endResponse(with: response, closing: true)
    case .success(let head):
      if head.expectsContinue { send([ByteBuffer(string: "HTTP/1.1 100 Continue\r\n\r\n")]) }
      if request === receiving { limitBodyTime(of: request, context) }
      let exchange = Exchange(head, body: request.takeUnread(), NIOLoopBound(self, eventLoop: context.eventLoop))
      workers.submit { [hub, workers] in await HubRouter(hub: hub, workers: workers).serve(exchange) }
    }
  }

  // MARK: Responses

  func send(_ buffers: [ByteBuffer]) {
    for buffer in buffers { context?.write(wrapOutboundOut(.byteBuffer(buffer)), promise: nil) }
    context?.flush()
  }

  func beginStream(with head: ByteBuffer, _ sink: ResponseWriter.Sink, isEventStream: Bool) {
    guard let request = requests.first else { return sink.finish(error: ChannelError.ioOnClosedChannel) }
    request.stream = sink
    monitor.isStream = isEventStream
    send([head])
    sink.setWritability(to: client.channel.isWritable)
  }

  /// Sends the last bytes of the running request's response.
  ///
  /// - Parameter closing: whether to end the connection without reading the rest of the request's body.
  func endResponse(with bytes: ByteBuffer, closing: Bool) {
    guard let context, let request = requests.first else { return }
    context.writeAndFlush(wrapOutboundOut(.byteBuffer(bytes)), promise: nil)
    lastUsed = .now()
    request.phase = .answered
    request.unread.bytes = ByteBuffer()
    if closing { dropRequests() }
    advance()
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    context.fireChannelWritabilityChanged()
    requests.first?.stream?.setWritability(to: context.channel.isWritable)
    guard context.channel.isWritable else { return }
    lastUsed = .now()
    advance()
  }

  // MARK: Closing

  private func dropRequests() {
    (receiving, expectsRequests) = (nil, false)
    while let request = requests.popFirst() {
      request.bodyTimer.take()?.cancel()
      request.reader.take()?.fail(Problem.brokenBody)
      request.stream?.finish(error: ChannelError.ioOnClosedChannel)
    }
  }

  /// Closes the connection once all responses are sent.
  private func end(_ context: ChannelHandlerContext) {
    guard !exchange(&isEnding, with: true) else { return }
    context.writeAndFlush(wrapOutboundOut(.byteBuffer(ByteBuffer()))).assumeIsolated().whenComplete { [self] _ in
      context.close(mode: isInputClosed || isShuttingDown ? .all : .output, promise: nil)
      close(after: Self.lingerTime)
    }
  }

  private func close(after delay: TimeAmount) {
    guard let context, closeTimer == nil else { return }
    closeTimer = context.eventLoop.scheduleTask(in: delay) { [channel = client.channel] in channel.close(promise: nil) }
  }

  private func limitBodyTime(of request: Request, _ context: ChannelHandlerContext) {
    request.bodyTimer = context.eventLoop.assumeIsolated().scheduleTask(in: idleTimeout) { [self] in
      request.bodyTimer = nil
      guard request === receiving else { return }
      let detail = "the body took longer than \(hub.configuration.idleTimeout)"
      fail(request, with: Problem(.requestTimeout, "request_timeout", detail))
    }
  }

  /// Also limits the time for a request's head, because a part of a head does not count as use.
  private func closeIfIdle(after delay: TimeAmount) {
    idleTimer = context?.eventLoop.assumeIsolated().scheduleTask(in: delay) { [self] in
      guard let context else { return }
      let unused = NIODeadline.now() - lastUsed
      let hasStarted = requests.first.map { $0.phase != .queued } ?? false
      if hasStarted || context.unsentBytes > 0 && unused < Self.sendTimeout { return closeIfIdle(after: idleTimeout) }
      if unused < idleTimeout { closeIfIdle(after: idleTimeout - unused) } else { context.close(promise: nil) }
    }
  }
}

extension Problem {
  fileprivate static let brokenBody = Problem(.badRequest, "malformed", "the body does not match its headers")
}

extension ChannelHandlerContext {
  /// The bytes that have not been written to the socket yet.
  var unsentBytes: Int { (try? channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0 }
}
