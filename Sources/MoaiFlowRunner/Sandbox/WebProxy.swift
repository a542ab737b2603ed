import Foundation

/// The HTTP proxy through which a sandbox reaches the internet, but not this machine or its private network.
///
/// It connects to the addresses that it has checked, so a name cannot change its address in between.
struct WebProxy: Sendable {
  let allowed: Set<Endpoint>
  /// The user's variables, which may name another proxy.
  let environment: [String: String]
  let onRefusal: @Sendable (String) -> Void

  func serve(_ client: Connection) {
    guard var head = client.readHead(), case let isTunnel = head.method == "CONNECT",
      let endpoint = isTunnel
        ? Endpoint(head.target) : head.target.hasPrefix("http://") ? Endpoint(url: head.target) : nil
    else { return client.respond(400, "Bad Request") }
    let addresses = endpoint.addresses
    guard allowed.contains(endpoint) || addresses.allSatisfy(\.isOnInternet) else {
      let text =
        "The sandbox blocks \(endpoint), which is a local or private address. To allow it, pass --allow-host \(endpoint)"
      onRefusal(text)
      return client.respond(403, text)
    }
    let upstream = upstream(for: endpoint, variable: isTunnel ? "https_proxy" : "http_proxy")
    guard let server = Connection(to: upstream.flatMap(Endpoint.init(url:))?.addresses ?? addresses) else {
      return client.respond(502, "Cannot reach \(endpoint)")
    }
    // The client's next request may be for another host, so a connection serves only one.
    head.headers =
      head.headers.filter { !$0.name.hasPrefix("proxy-") && $0.name != "connection" }
      + (isTunnel ? [] : [("connection", "close")])
    if let upstream {
      if let url = URLComponents(string: upstream), let user = url.user {
        head.headers.append(
          ("proxy-authorization", "Basic " + Data("\(user):\(url.password ?? "")".utf8).base64EncodedString()))
      }
      server.write(head.bytes)
    } else if isTunnel {
      client.write(Array("HTTP/1.1 200 OK\r\n\r\n".utf8))
    } else {
      head.target = "/" + head.target.dropFirst("http://".count).drop { $0 != "/" }.dropFirst()
      server.write(head.bytes)
    }
    client.pump(server)
  }

  private func upstream(for endpoint: Endpoint, variable: String) -> String? {
    let exceptions = (environment["no_proxy"] ?? environment["NO_PROXY"] ?? "").lowercased().split { ", ".contains($0) }
    guard let url = environment[variable] ?? environment[variable.uppercased()], !url.isEmpty,
      !exceptions.contains(where: { $0 == "*" || ".\(endpoint.host)".hasSuffix(".\($0.drop(while: "*.".contains))") })
    else { return nil }
    return url.contains("://") ? url : "http://" + url
  }
}
