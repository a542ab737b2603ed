import NIOCore
import Synchronization

/// A client's connection, as its requests see it from any thread.
final class ClientConnection: Sendable {
  private struct State {
    var isDisconnected = false
    var callback: (@Sendable () -> Void)?
  }

  let channel: any Channel
  let peer: LocalPeer
  private let state = Mutex(State())

  init(_ channel: any Channel, peer: LocalPeer) {
    self.channel = channel
    self.peer = peer
  }

  /// Calls `callback` when the client closes its side of the connection, or at once if it already has.
  ///
  /// There is one callback, because a connection serves one request at a time. Remove it with ``forgetCallback()``.
  func onDisconnect(_ callback: @escaping @Sendable () -> Void) {
    let isDisconnected = state.withLock { state in
      state.callback = callback
      return state.isDisconnected
    }
    if isDisconnected { callback() }
  }

  func forgetCallback() { state.withLock { $0.callback = nil } }

  func didDisconnect() {
    let callback = state.withLock { state in
      state.isDisconnected = true
      return state.callback.take()
    }
    callback?()
  }
}
