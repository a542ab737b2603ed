import Foundation
import MoaiFlowWorkspace

/// The user's own proxy, through which ``WebProxy`` reaches the internet.
struct UpstreamProxy {
  enum Kind { case http, https, socks }

  struct Unreachable: Error {
    let reason: String
  }

  let kind: Kind
  private let endpoint: Endpoint
  private let credentials: (user: String, password: String)?
  private let environment: [String: String]

  /// Nil if the user's variables name no proxy for this server.
  init?(for server: Endpoint, isTunnel: Bool, environment: [String: String]) throws(Unreachable) {
    func value(_ name: String) -> String? {
      [name, name.uppercased()].compactMap { environment[$0] }.first { !$0.isEmpty }
    }
    let exceptions = (value("no_proxy") ?? "").lowercased().split { ", ".contains($0) }
    guard let text = value(isTunnel ? "https_proxy" : "http_proxy") ?? value("all_proxy"), !server.isLoopback,
      !exceptions.contains(where: { $0 == "*" || ".\(server.host)".hasSuffix(".\($0.drop(while: "*.".contains))") })
    else { return nil }
    let kinds: [String: (kind: Kind, port: Int)] = [
      "http": (.http, 80), "https": (.https, 443), "socks5": (.socks, 1_080), "socks5h": (.socks, 1_080),
      "socks": (.socks, 1_080),
    ]
    guard let url = URLComponents(string: text.contains("://") ? text : "http://" + text),
      let known = kinds[url.scheme?.lowercased() ?? ""],
      let endpoint = Endpoint("\(url.host ?? ""):\(url.port ?? known.port)")
    else { throw Unreachable(reason: "Your proxy's URL must start with http, https or socks5, and name a host") }
    kind = known.kind
    self.endpoint = endpoint
    credentials = url.user.map { ($0, url.password ?? "") }
    self.environment = environment
  }

  /// The value of the header `Proxy-Authorization`.
  var authorization: String? { credentials.map { "Basic " + Data("\($0):\($1)".utf8).base64EncodedString() } }

  /// Connects to an HTTP proxy itself, or through a SOCKS proxy to the server.
  func withConnection(toward server: Endpoint, _ body: (Connection) -> Void) throws(Unreachable) {
    if kind == .https { return try withSecureConnection(body) }
    guard let connection = Connection(to: endpoint.addresses), kind == .http || openTunnel(to: server, on: connection)
    else { throw Unreachable(reason: "Cannot reach \(server) through your proxy \(endpoint)") }
    body(connection)
  }

  /// The SOCKS 5 handshake (RFC 1928), with a password if the URL has one (RFC 1929).
  private func openTunnel(to server: Endpoint, on proxy: Connection) -> Bool {
    func counted(_ text: String) -> [UInt8] { [UInt8(min(text.utf8.count, 255))] + text.utf8.prefix(255) }
    proxy.write(credentials == nil ? [5, 1, 0] : [5, 2, 0, 2])
    switch (proxy.read(count: 2), credentials) {
    case ([5, 0], _): break
    case ([5, 2], let credentials?):
      proxy.write([1] + counted(credentials.user) + counted(credentials.password))
      guard proxy.read(count: 2)?.last == 0 else { return false }
    default: return false
    }
    let port = [UInt8(server.port >> 8), UInt8(server.port & 0xFF)]
    proxy.write([5, 1, 0, 3] + counted(server.host) + port)
    guard let reply = proxy.read(count: 5), reply[1] == 0 else { return false }
    // The reply ends with an address and a port. The address's first byte has been read.
    let addressBytes = reply[3] == 1 ? 3 : reply[3] == 4 ? 15 : Int(reply[4])
    return proxy.read(count: addressBytes + 2) != nil
  }

  /// The runner has no TLS of its own, so `openssl` encrypts the connection and verifies the proxy's certificate.
  private func withSecureConnection(_ body: (Connection) -> Void) throws(Unreachable) {
    let isAddress = endpoint.host.contains(":") || endpoint.host.allSatisfy { $0.isNumber || $0 == "." }
    let command = [
      "openssl", "s_client", "-quiet", "-no_ign_eof", "-nocommands", "-verify_return_error",
      isAddress ? "-verify_ip" : "-verify_hostname", endpoint.host, "-connect", "\(endpoint)",
    ]
    guard let (connection, child) = Connection.toChild(command, environment: environment) else {
      throw Unreachable(reason: "Your proxy \(endpoint) uses TLS, for which the sandbox needs the program openssl")
    }
    defer { child.stop() }
    body(connection)
  }
}
