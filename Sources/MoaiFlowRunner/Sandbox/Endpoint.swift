import Foundation

/// A host and a port, such as `db.internal:5432` or `[::1]:8080`.
package struct Endpoint: Hashable, Sendable, LosslessStringConvertible {
  let host: String
  let port: Int

  package init?(_ text: String) {
    guard let colon = text.lastIndex(of: ":"), let port = Int(text[colon...].dropFirst()), 1...65_535 ~= port else {
      return nil
    }
    host = text[..<colon].lowercased().filter { $0 != "[" && $0 != "]" }
    self.port = port
    guard 1...253 ~= host.count, host.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "._-:".contains($0)) })
    else { return nil }
  }

  init?(url: String) {
    guard let parts = URLComponents(string: url), let host = parts.host else { return nil }
    self.init("\(host):\(parts.port ?? (parts.scheme == "https" ? 443 : 80))")
  }

  /// The servers of all HTTP URLs in a list, such as the value of `GOPROXY`.
  static func all(in text: String) -> [Endpoint] {
    text.matches(of: /https?:\/\/[^\s,|]+/).compactMap { Endpoint(url: String($0.0)) }
  }

  package var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
  var isLoopback: Bool { ["localhost", "127.0.0.1", "::1"].contains(host) }

  /// False for a name without a domain, and for the top-level domains that only private networks use (RFC 6762,
  /// appendix G).
  var hasPublicName: Bool {
    let labels = host.split(separator: ".")
    let reserved = [
      "intranet", "internal", "private", "corp", "home", "lan", "local", "localdomain", "localhost", "arpa",
    ]
    guard labels.count > 1, let domain = labels.last else { return false }
    return domain.first?.isLetter == true && !reserved.contains(String(domain))
  }

  /// Empty if the name cannot be resolved.
  var addresses: [SocketAddress] {
    var hints = addrinfo()
    hints.ai_protocol = CInt(IPPROTO_TCP)
    var list: UnsafeMutablePointer<addrinfo>?
    guard getaddrinfo(host, "\(port)", &hints, &list) == 0, let list else { return [] }
    defer { freeaddrinfo(list) }
    return sequence(first: list) { $0.pointee.ai_next }.map { SocketAddress($0.pointee) }
  }
}

/// A resolved IPv4 or IPv6 address, with its port.
struct SocketAddress: Sendable {
  private let family: CInt
  private let type: CInt
  private var storage: [UInt8]

  init(_ info: addrinfo) {
    family = info.ai_family
    type = info.ai_socktype
    storage = Array(UnsafeRawBufferPointer(start: info.ai_addr, count: Int(info.ai_addrlen)))
  }

  func openSocket() -> CInt { socket(family, type, 0) }

  func call(_ function: (CInt, UnsafePointer<sockaddr>?, socklen_t) -> CInt, on descriptor: CInt) -> CInt {
    storage.withUnsafeBytes {
      function(descriptor, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
    }
  }

  /// Whether the address belongs to another machine on the internet. Only this machine's own addresses can be bound.
  var isOnInternet: Bool {
    guard SocketAddress.isPublic(Array(family == AF_INET ? storage[4..<8] : storage[8..<24])) else { return false }
    var anyPort = self
    anyPort.storage[2..<4] = [0, 0]
    let descriptor = openSocket()
    defer { close(descriptor) }
    return anyPort.call(bind, on: descriptor) != 0
  }

  /// False for loopback, private, shared, link-local and multicast addresses, also when IPv6 embeds them.
  static func isPublic(_ bytes: [UInt8]) -> Bool {
    if bytes.count == 16 {
      let zeros = [UInt8](repeating: 0, count: 8)
      if [zeros + [0, 0, 0xFF, 0xFF], [0, 0x64, 0xFF, 0x9B] + zeros].contains(where: { bytes.starts(with: $0) }) {
        return isPublic(bytes.suffix(4))
      }
      return bytes.starts(with: [0x20, 0x02]) ? isPublic(Array(bytes[2..<6])) : bytes[0] & 0xE0 == 0x20
    }
    return switch (bytes[0], bytes[1], bytes[2]) {
    case (0, _, _), (10, _, _), (127, _, _), (224..., _, _), (100, 64...127, _), (169, 254, _), (172, 16...31, _),
      (192, 168, _), (192, 0, 0):
      false
    // Azure serves its machines' configuration at this address.
    default: bytes != [168, 63, 129, 16]
    }
  }
}
