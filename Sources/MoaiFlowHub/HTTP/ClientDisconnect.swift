import NIOCore
import Synchronization

/// Tells a waiting request that its client has disconnected.
///
/// It holds one callback, because a connection serves one request at a time. Call ``forget()`` when the wait ends.
final class ClientDisconnect: Sendable {
  private struct State {
    var isDisconnected = false
    var waiting: (@Sendable () -> Void)?
  }

  private let state = Mutex(State())

  var isDisconnected: Bool { state.withLock { $0.isDisconnected } }

  /// Calls `body` when the client disconnects, or at once if it already has.
  func onDisconnect(_ body: @escaping @Sendable () -> Void) {
    let isDisconnected = state.withLock { state in
      state.waiting = body
      return state.isDisconnected
    }
    if isDisconnected { body() }
  }

  func forget() { state.withLock { $0.waiting = nil } }

  fileprivate func leave() {
    let waiting = state.withLock { state in
      state.isDisconnected = true
      return state.waiting
    }
    waiting?()
  }
}

/// Holds a connection's ``ClientDisconnect``. It watches from the front of the pipeline, because SwiftNIO's pipelining
/// handler holds back a half-close until the response is sent.
final class ClientDisconnectHandler: ChannelInboundHandler, RemovableChannelHandler {
  typealias InboundIn = NIOAny

  private final class Watcher: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = NIOAny

    let disconnect: ClientDisconnect

    init(_ disconnect: ClientDisconnect) { self.disconnect = disconnect }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
      if let event = event as? ChannelEvent, event == .inputClosed { disconnect.leave() }
      context.fireUserInboundEventTriggered(event)
    }

    func channelInactive(context: ChannelHandlerContext) {
      disconnect.leave()
      context.fireChannelInactive()
    }
  }

  let disconnect = ClientDisconnect()

  init() {}

  func handlerAdded(context: ChannelHandlerContext) {
    // This fails only if the connection is already closed.
    try? context.pipeline.syncOperations.addHandler(Watcher(disconnect), position: .first)
  }
}

extension Channel {
  func disconnect() async throws -> ClientDisconnect {
    try await eventLoop.submit {
      try self.pipeline.syncOperations.handler(type: ClientDisconnectHandler.self).disconnect
    }.get()
  }
}
