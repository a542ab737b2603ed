import CMoaiSystem
import Foundation
import MoaiFlow
import MoaiFlowWorkspace
import Synchronization

/// Serves the Unix sockets of one sandboxed command. Each is named after the loopback port at which it appears inside.
final class SandboxNetwork: Sendable {
  static let hubURL = "http://127.0.0.1:\(hubPort)"
  /// The proxy as Java's system properties. Maven 3.9 reads them only with the last one.
  static let javaOptions =
    ["http", "https"].map { "-D\($0).proxyHost=127.0.0.1 -D\($0).proxyPort=\(proxyPort) " }.joined()
    + "-Daether.connector.http.useSystemProperties=true"
  private static let proxyPort = 3_129
  private static let hubPort = 3_130
  /// Each connection has a thread. Further ones wait.
  private static let connectionLimit = 128

  /// The variables that point programs at the ports.
  let environment: [String: String]
  private let isClosed = Atomic(false)
  private let connections = Atomic(0)

  init(in path: String, proxy: WebProxy, hub: HubGateway?) throws(WorkspaceError) {
    var services: [Int: @Sendable (Connection) -> Void] = [:]
    for endpoint in proxy.allowed where endpoint.isLoopback && endpoint.port >= 1_024 {
      services[endpoint.port] = { client in if let server = Connection(to: endpoint.addresses) { client.pump(server) } }
    }
    services[SandboxNetwork.proxyPort] = proxy.serve
    services[SandboxNetwork.hubPort] = hub?.serve
    var variables = ["NODE_USE_ENV_PROXY": "1", "MOAI_FLOW_HUB": SandboxNetwork.hubURL].filter {
      hub != nil || $0.key != "MOAI_FLOW_HUB"
    }
    // Yarn 2 and later ignore the usual variables.
    for name in ["HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy", "YARN_HTTP_PROXY", "YARN_HTTPS_PROXY"] {
      variables[name] = "http://127.0.0.1:\(SandboxNetwork.proxyPort)"
    }
    for name in ["NO_PROXY", "no_proxy"] { variables[name] = "localhost,127.0.0.1,::1" }
    environment = variables

    try PrivateFiles.remove(path)
    try PrivateFiles.makeFolder(path)
    // The path of a socket can have only 107 bytes.
    let folder = open(path, O_RDONLY | O_CLOEXEC)
    defer { Foundation.close(folder) }
    for (port, serve) in services {
      guard let listener = Connection(moai_unix_socket("/proc/self/fd/\(folder)/\(port)", 1)) else {
        close()
        throw WorkspaceError("cannot create a socket in \(path)", code: errno)
      }
      Thread.detachNewThread { self.accept(on: listener, serve) }
    }
  }

  func close() { isClosed.store(true, ordering: .relaxed) }

  private func accept(on listener: Connection, _ serve: @escaping @Sendable (Connection) -> Void) {
    while !isClosed.load(ordering: .relaxed) {
      guard listener.isReadable(within: 500) else { continue }
      guard connections.load(ordering: .relaxed) < SandboxNetwork.connectionLimit, let client = listener.accept() else {
        usleep(20_000)
        continue
      }
      connections.add(1, ordering: .relaxed)
      Thread.detachNewThread {
        serve(client)
        self.connections.subtract(1, ordering: .relaxed)
      }
    }
  }
}
