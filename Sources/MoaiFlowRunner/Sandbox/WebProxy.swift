import Foundation

/// The HTTP proxy through which a sandbox reaches the internet, but not this machine or its private network.
///
/// It connects to the addresses that it has checked, so a name cannot change its address in between.
struct WebProxy: Sendable {
  let allowed: Set<Endpoint>
  /// The user's variables, which may name another proxy.
  let environment: [String: String]
  let login: SharedLogin?
  let onRefusal: @Sendable (String) -> Void

  func serve(_ client: Connection) {
    guard let head = client.readHead(),
      let endpoint = head.method == "CONNECT"
        ? Endpoint(head.target) : head.target.hasPrefix("http://") ? Endpoint(url: head.target) : nil
    else { return client.respond(400, "Bad Request") }
    let addresses = endpoint.addresses
    // In many companies only the proxy can resolve public names. It can also resolve private ones.
    guard
      allowed.contains(endpoint) || (addresses.isEmpty ? endpoint.hasPublicName : addresses.allSatisfy(\.isOnInternet))
    else {
      let text =
        "The sandbox blocks \(endpoint), which is a local or private address. To allow it, pass --allow-host \(endpoint)"
      onRefusal(text)
      return client.respond(403, text)
    }
    guard let login else { return forward(head, from: client, to: endpoint, at: addresses) }
    login.admit(client, to: endpoint) { forward(head, from: client, to: endpoint, at: addresses) }
  }

  private func forward(
    _ head: RelayedHead, from client: Connection, to endpoint: Endpoint, at addresses: [SocketAddress]
  ) {
    let isTunnel = head.method == "CONNECT"
    var head = head
    // The client's next request may be for another host, so a connection serves only one.
    head.headers =
      head.headers.filter { !$0.name.hasPrefix("proxy-") && $0.name != "connection" }
      + (isTunnel ? [] : [("connection", "close")])
    do throws(UpstreamProxy.Unreachable) {
      if let upstream = try UpstreamProxy(for: endpoint, isTunnel: isTunnel, environment: environment) {
        try upstream.withConnection(toward: endpoint) { connection in
          guard upstream.kind != .socks else { return relay(head, from: client, to: connection) }
          if let authorization = upstream.authorization { head.headers.append(("proxy-authorization", authorization)) }
          connection.write(head.bytes)
          client.pump(connection)
        }
      } else if let server = Connection(to: addresses) {
        relay(head, from: client, to: server)
      } else {
        client.respond(502, "Cannot reach \(endpoint)")
      }
    } catch {
      onRefusal(error.reason)
      client.respond(502, error.reason)
    }
  }

  /// Serves a request through a connection to the server itself.
  private func relay(_ head: RelayedHead, from client: Connection, to server: Connection) {
    if head.method == "CONNECT" {
      client.write(Array("HTTP/1.1 200 OK\r\n\r\n".utf8))
    } else {
      var direct = head
      direct.target = "/" + head.target.dropFirst("http://".count).drop { $0 != "/" }.dropFirst()
      server.write(direct.bytes)
    }
    client.pump(server)
  }
}
