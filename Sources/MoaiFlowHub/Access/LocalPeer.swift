import CMoaiSystem
import NIOCore

/// The account that has the other end of a connection. A hub without tokens serves only its own account.
enum LocalPeer: Sendable {
  case ownAccount
  /// Root is no exception, because it runs proxies and port forwarders for others.
  case otherAccount
  /// The client is on another machine or in another network namespace, or has closed its socket.
  case unknown

  /// Looks up the socket whose own address is `remote`. On Linux this takes constant time.
  ///
  /// - Parameter searching: whether to search all sockets, as on a system without a faster way. Tests compare both.
  init(local: SocketAddress?, remote: SocketAddress?, searching: Bool = false) {
    var ends = [moai_endpoint(), moai_endpoint()]
    for (index, socket) in [local, remote].enumerated() {
      guard let port = socket?.port, let bytes = socket?.mappedBytes else {
        self = .unknown
        return
      }
      ends[index].port = UInt16(truncatingIfNeeded: port)
      withUnsafeMutableBytes(of: &ends[index].address) { $0.copyBytes(from: bytes) }
    }
    var (own, other) = (ends[0], ends[1])
    switch searching ? moai_search_peer(&own, &other) : moai_find_peer(&own, &other) {
    case moai_peer_own_account: self = .ownAccount
    case moai_peer_other_account: self = .otherAccount
    default: self = .unknown
    }
  }

  /// The error for a request that this peer sends to a hub without tokens. Nil if the hub serves it.
  var refusal: Problem? {
    let cause: String
    switch self {
    case .ownAccount: return nil
    case .otherAccount: cause = "this connection belongs to another account"
    case .unknown: cause = "it cannot tell which account this connection belongs to"
    }
    return .unauthorized(
      """
      a hub without tokens serves only the account that runs it, and \(cause); run the client as that account, or \
      run 'moai-flow token create' as that account and send the token
      """)
  }
}

extension SocketAddress {
  /// The sixteen bytes of an IPv6 address, or of an IPv4 address that is mapped into IPv6.
  fileprivate var mappedBytes: [UInt8]? {
    // The offsets are those of `sin_addr` and `sin6_addr`, which Swift attributes to a private module of SwiftNIO.
    switch self {
    case .v4(let socket):
      [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff] + withUnsafeBytes(of: socket.address) { [UInt8]($0[4..<8]) }
    case .v6(let socket): withUnsafeBytes(of: socket.address) { [UInt8]($0[8..<24]) }
    case .unixDomainSocket: nil
    }
  }
}
