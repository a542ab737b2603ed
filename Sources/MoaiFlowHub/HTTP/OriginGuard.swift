import HTTPTypes

/// Keeps web pages out of a hub: a page of another origin, and, where there are no tokens, one whose name was made to point here.
struct OriginGuard {
  private let host: String

  init(_ configuration: HubConfiguration) {
    host = configuration.host.lowercased()
  }

  /// - Parameter authority: from `Host`; nil: the request is HTTP/1.0 and has none, which no browser sends.
  func check(_ headers: HTTPFields, authority: String?) throws(Problem) {
    let authority = authority?.lowercased()
    guard authority.map({ isLocal($0) }) ?? true else {
      throw Problem(
        .forbidden, "wrong_host", "the Host must be localhost, 127.0.0.1 or [::1], not \(authority ?? "empty")")
    }
    guard let origin = headers[.origin]?.lowercased() else { return }
    guard let authority, origin == "http://\(authority)" else {
      throw OriginGuard.refusal(of: origin, authority: authority)
    }
  }

  /// Refuses a page of another origin also where there are tokens, as the Model Context Protocol asks. Against a name that was made
  /// to point here the tokens protect.
  static func checkOrigin(of headers: HTTPFields, authority: String?) throws(Problem) {
    guard let origin = headers[.origin]?.lowercased(), let authority = authority?.lowercased(),
      origin != "http://\(authority)", origin != "https://\(authority)"
    else { return }
    throw refusal(of: origin, authority: authority)
  }

  /// Names both addresses: behind a proxy that changes `Host`, the page is from the very address at which its reader sees the hub.
  private static func refusal(of origin: String, authority: String?) -> Problem {
    Problem(
      .forbidden, "wrong_origin",
      """
      a web page from \(origin) cannot use this hub (Host: \(authority ?? "missing")); serve both from one \
      address, through a proxy that forwards the Host header
      """)
  }

  private func isLocal(_ authority: String) -> Bool {
    // Bytes, since every request is asked.
    let bytes = authority.utf8
    let name =
      bytes.first == UInt8(ascii: "[")
      ? Substring(bytes.dropFirst().prefix { $0 != UInt8(ascii: "]") })
      : Substring(bytes.prefix { $0 != UInt8(ascii: ":") })
    return name == "127.0.0.1" || name == "localhost" || name == "::1" || name == host
  }
}
