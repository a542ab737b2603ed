import HTTPTypes
import NIOCore
import NIOHTTPTypes

/// Closes a connection that has been idle on both the router's path and the fast path. It never closes one with a
/// request in progress. ``BodyTimeoutHandler`` limits the time for that request's body.
///
/// Add it after the HTTP codec. It installs the ``FastPathHandler``, which must keep ``isFastPathBusy`` up to date.
final class IdleTimeoutHandler: ChannelDuplexHandler, RemovableChannelHandler {
  typealias InboundIn = HTTPRequestPart
  typealias InboundOut = HTTPRequestPart
  typealias OutboundIn = HTTPResponsePart
  typealias OutboundOut = HTTPResponsePart

  private let idleTimeout: TimeAmount
  private let fastPath: HubContext?
  private var timer: Scheduled<Void>?
  private var lastUsed = NIODeadline.now()
  /// The number of requests that the router has not responded to yet.
  private(set) var routerRequestCount = 0
  /// The number of responses that were written but have not reached the socket. A client may read slowly.
  private var unsentResponseCount = 0
  var isFastPathBusy = false {
    didSet { lastUsed = .now() }
  }
  /// Called when ``routerRequestCount`` drops to zero.
  var onRouterIdle: (() -> Void)?

  /// - Parameter fastPath: the hub that serves fast-path requests. Nil sends all requests to the router.
  init(idleTimeout: TimeAmount, fastPath: HubContext?) {
    self.idleTimeout = idleTimeout
    self.fastPath = fastPath
  }

  func handlerAdded(context: ChannelHandlerContext) {
    // This fails only if the connection is already closed.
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

  /// Keeps the connection open while a response is being sent. The caller must pass the returned promise to the write.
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
    let isSlow = unsentResponseCount > 0 && lastUsed + ResponseCoalescer.sendTimeout > .now()
    let isWaitedFor = isFastPathBusy || isSlow || routerRequestCount > 0
    let left = isWaitedFor ? idleTimeout : lastUsed + idleTimeout - .now()
    if left > .zero { look(again: left, context) } else { context.close(promise: nil) }
  }
}
