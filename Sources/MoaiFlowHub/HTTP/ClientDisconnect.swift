import NIOCore
import Synchronization

/// Whether a client has left its connection, for a request of it that still waits.
final class ClientDisconnect: Sendable {
  private struct State {
    var isDisconnected = false
    var waiting: (@Sendable () -> Void)?
  }

  private let state = Mutex(State())

  var isDisconnected: Bool { state.withLock { $0.isDisconnected } }

  /// Has `body` called when the client leaves; at once if it has. A connection has one request at a time.
  func onDisconnect(_ body: @escaping @Sendable () -> Void) {
    let isDisconnected = state.withLock { state in
      state.waiting = body
      return state.isDisconnected
    }
    if isDisconnected { body() }
  }

  /// Nobody waits any more.
  func forget() { state.withLock { $0.waiting = nil } }

  fileprivate func leave() {
    let waiting = state.withLock { state in
      state.isDisconnected = true
      return state.waiting
    }
    waiting?()
  }
}

/// Holds a connection's ``ClientDisconnect``, and has it noticed where nothing hides it: the handler that keeps requests apart tells
/// nobody of the client's end until the answer is out.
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
    // It fails for a connection only that is closed already.
    try? context.pipeline.syncOperations.addHandler(Watcher(disconnect), position: .first)
  }
}

extension Channel {
  /// Of the client at the other end.
  func disconnect() async throws -> ClientDisconnect {
    try await eventLoop.submit {
      try self.pipeline.syncOperations.handler(type: ClientDisconnectHandler.self).disconnect
    }.get()
  }
}
