import Logging
import NIOCore
import NIOExtras
import NIOHTTP1
import NIOPosix
import ServiceLifecycle

/// Serves HTTP/1.1 until a graceful shutdown, and then finishes the requests that are in progress (decision 0024).
struct HTTPServer: Service {
  let hub: HubContext
  /// Called with the port once the server accepts connections.
  let whenListening: @Sendable (Int) async -> Void

  func run() async throws {
    let workers = RequestWorkers()
    let connections = ServerQuiescingHelper(group: .singletonMultiThreadedEventLoopGroup)
    let listener = try await listen(connections, workers)
    let port = listener.localAddress?.port ?? 0
    hub.noteListening(on: port)
    await withDiscardingTaskGroup { group in
      group.addTask { await workers.run() }
      group.addTask { await whenListening(port) }
      try? await gracefulShutdown()
      let closed = listener.eventLoop.makePromise(of: Void.self)
      connections.initiateShutdown(promise: closed)
      try? await withTaskCancellationHandler {
        try await closed.futureResult.get()
      } onCancel: {
        closed.succeed()
      }
      workers.shutdown()
    }
  }

  private func listen(_ connections: ServerQuiescingHelper, _ workers: RequestWorkers) async throws -> any Channel {
    try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
      .serverChannelOption(.backlog, value: 256)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      // The limiter must check before each connection.
      .serverChannelOption(.maxMessagesPerRead, value: 1)
      .serverChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandlers(
            AcceptLimiter(), connections.makeServerChannelHandler(channel: channel))
        }
      }
      .childChannelOption(.allowRemoteHalfClosure, value: true)
      .childChannelInitializer { channel in channel.eventLoop.makeCompletedFuture { try configure(channel, workers) } }
      .bind(host: hub.configuration.host, port: hub.configuration.port).get()
  }

  private func configure(_ channel: any Channel, _ workers: RequestWorkers) throws {
    let configuration = hub.configuration
    var limits = NIOHTTPDecoderLimitConfiguration()
    limits.maxHeaderFieldSize = configuration.headerBytes
    limits.maxHeaderListSize = configuration.headerBytes
    limits.maxHeaderFieldCount = configuration.headers
    // After a request with `Upgrade`, the decoder stops parsing and would buffer all further bytes.
    let decoder = ByteToMessageHandler(
      HTTPRequestDecoder(limitConfiguration: limits), maximumBufferSize: 2 * configuration.headerBytes + 65_536)
    let monitor = SendMonitor(
      stallLimit: TimeAmount(configuration.idleTimeout), memory: hub.swarms.memory, streams: hub.streams.backlog)
    // A hub that needs tokens does so until it stops, and never asks for a connection's account.
    let peer = hub.access.isOpen ? LocalPeer(local: channel.localAddress, remote: channel.remoteAddress) : .unknown
    let handler = ConnectionHandler(for: ClientConnection(channel, peer: peer), hub, workers, monitor)
    try channel.pipeline.syncOperations.addHandlers(decoder, handler, monitor)
  }
}
