import HTTPTypes
import NIOCore
import NIOHTTPTypes

/// Knows what goes on on a connection, whichever way its requests take, and closes it when for too long that was nothing. A request whose
/// head has come gets an answer in any case: ``BodyTimeoutHandler`` bounds how long its body takes.
///
/// It stands where the router's requests are whole messages, and brings the ``FastPathHandler`` along, which tells it of the others.
final class IdleTimeoutHandler: ChannelDuplexHandler, RemovableChannelHandler {
  typealias InboundIn = HTTPRequestPart
  typealias InboundOut = HTTPRequestPart
  typealias OutboundIn = HTTPResponsePart
  typealias OutboundOut = HTTPResponsePart

  private let idleTimeout: TimeAmount
  private let fastPath: HubContext?
  private var timer: Scheduled<Void>?
  private var lastUsed = NIODeadline.now()
  /// Requests that the router has not answered yet.
  private(set) var routerRequestCount = 0
  /// Answers that are given, and not yet sent: a client may read slowly.
  private var unsentResponseCount = 0
  /// Whether a request is answered on the short way.
  var isFastPathBusy = false {
    didSet { lastUsed = .now() }
  }
  /// Called whenever the router has answered all it had.
  var onRouterIdle: (() -> Void)?

  /// - Parameter fastPath: the hub that answers short requests; nil: the router gets all.
  init(idleTimeout: TimeAmount, fastPath: HubContext?) {
    self.idleTimeout = idleTimeout
    self.fastPath = fastPath
  }

  func handlerAdded(context: ChannelHandlerContext) {
    // It fails for a connection only that is closed already.
    if let fastPath {
      try? context.pipeline.syncOperations.addHandler(FastPathHandler(fastPath, self), position: .first)
    }
    if context.channel.isActive { look(again: idleTimeout, context) }
  }

  func channelActive(context: ChannelHandlerContext) {
    look(again: idleTimeout, context)
    context.fireChannelActive()
  }

  func handlerRemoved(context: ChannelHandlerContext) {
    timer?.cancel()
    timer = nil
    onRouterIdle = nil
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    lastUsed = .now()
    if case .head = unwrapInboundIn(data) { routerRequestCount += 1 }
    context.fireChannelRead(data)
  }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    guard case .end = unwrapOutboundIn(data), routerRequestCount > 0 else {
      return context.write(data, promise: promise)
    }
    context.write(data, promise: sending(promise, context))
    routerRequestCount -= 1
    lastUsed = .now()
    if routerRequestCount == 0 { onRouterIdle?() }
  }

  /// Keeps the connection while an answer is on its way.
  ///
  /// - Returns: what must be told when it is sent.
  func sending(_ promise: EventLoopPromise<Void>?, _ context: ChannelHandlerContext) -> EventLoopPromise<Void> {
    let sent = promise ?? context.eventLoop.makePromise()
    unsentResponseCount += 1
    sent.futureResult.assumeIsolatedUnsafeUnchecked().whenComplete { _ in
      self.unsentResponseCount -= 1
      self.lastUsed = .now()
    }
    return sent
  }

  private func look(again time: TimeAmount, _ context: ChannelHandlerContext) {
    guard timer == nil else { return }
    timer = context.eventLoop.assumeIsolatedUnsafeUnchecked().scheduleTask(in: time) {
      self.timer = nil
      self.closeIfIdle(context)
    }
  }

  private func closeIfIdle(_ context: ChannelHandlerContext) {
    let isSlow = unsentResponseCount > 0 && lastUsed + ResponseCoalescer.patience > .now()
    let isWaitedFor = isFastPathBusy || isSlow || routerRequestCount > 0
    let left = isWaitedFor ? idleTimeout : lastUsed + idleTimeout - .now()
    if left > .zero { look(again: left, context) } else { context.close(promise: nil) }
  }
}
