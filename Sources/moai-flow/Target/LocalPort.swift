import Foundation

/// Ports of this machine for its own servers.
enum LocalPort {
  /// Systems give outgoing connections higher ones, so that none takes one of these while its server is away.
  static let range = 20_000..<32_768

  /// Whether a server can have it. One that has just left it leaves connections behind, which keep nobody out.
  static func isFree(_ port: Int) -> Bool { works(bind, port) }

  /// Whether a server is there.
  static func isServed(_ port: Int) -> Bool { works(connect, port) }

  /// The port of a hub's URL.
  static func of(_ url: String) -> Int? { url.split(separator: ":").last.flatMap { UInt16($0) }.map(Int.init) }

  private static func works(_ call: (Int32, UnsafePointer<sockaddr>?, socklen_t) -> Int32, _ port: Int) -> Bool {
    #if os(Linux)
      let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
    #else
      let descriptor = socket(AF_INET, SOCK_STREAM, 0)
    #endif
    defer { close(descriptor) }
    var isReused: Int32 = 1
    setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isReused, socklen_t(MemoryLayout<Int32>.size))
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
    address.sin_port = UInt16(port).bigEndian
    return withUnsafePointer(to: &address) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        call(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
      }
    }
  }
}
