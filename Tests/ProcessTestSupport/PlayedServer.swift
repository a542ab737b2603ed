import Foundation
import Synchronization
import Testing

#if canImport(Glibc)
  import Glibc
#elseif canImport(Darwin)
  import Darwin
#endif

/// A server on this machine that a test plays: what stands between a client and its hub, or in the hub's place.
final class PlayedServer: Sendable {
  /// What happens to a request.
  enum Part: Sendable {
    /// Sent as it stands.
    case answer(String)
    /// Sent in so many pieces, one every 50 ms, as over a slow line.
    case slow(String, pieces: Int)
    /// The connection ends without a word.
    case hangUp
  }

  let port: Int
  private let socket: Int32
  private let requests = Mutex<[String]>([])

  /// - Parameter play: gets each request, and how many came before it.
  init(_ play: @escaping @Sendable (_ request: String, _ number: Int) -> Part) throws {
    #if canImport(Glibc)
      socket = Glibc.socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
    #else
      socket = Darwin.socket(AF_INET, SOCK_STREAM, 0)
    #endif
    port = try #require(PlayedServer.bind(socket))
    try #require(listen(socket, 64) == 0)
    let socket = socket
    let answer: @Sendable (String) -> Part = { [weak self] in self?.note($0, play) ?? .hangUp }
    Thread.detachNewThread {
      while true {
        let connection = accept(socket, nil, nil)
        guard connection >= 0 else { return }
        Thread.detachNewThread { PlayedServer.serve(connection, answer) }
      }
    }
  }

  deinit {
    shutdown(socket, Int32(SHUT_RDWR))
    close(socket)
  }

  var url: String { "http://127.0.0.1:\(port)" }

  /// What has come so far, head and body.
  var received: [String] { requests.withLock { $0 } }

  private func note(_ request: String, _ play: (String, Int) -> Part) -> Part {
    let number = requests.withLock { requests in
      requests.append(request)
      return requests.count - 1
    }
    return play(request, number)
  }

  private static func serve(_ connection: Int32, _ play: (String) -> Part) {
    defer { close(connection) }
    var text = ""
    while true {
      while let request = PlayedServer.next(in: &text) {
        let (answer, pieces): (String, Int)
        switch play(request) {
        case .answer(let whole): (answer, pieces) = (whole, 1)
        case .slow(let whole, let count): (answer, pieces) = (whole, count)
        case .hangUp: return
        }
        var rest = Array(answer.utf8)[...]
        let size = (rest.count + pieces - 1) / pieces
        while !rest.isEmpty {
          let piece = rest.prefix(size)
          guard piece.withUnsafeBytes({ write(connection, $0.baseAddress, $0.count) }) == piece.count else { return }
          rest = rest.dropFirst(size)
          if !rest.isEmpty { Thread.sleep(forTimeInterval: 0.05) }
        }
        if answer.contains("Connection: close") { return }
      }
      var buffer = [UInt8](repeating: 0, count: 65_536)
      let count = recv(connection, &buffer, buffer.count, 0)
      guard count > 0 else { return }
      text += String(decoding: buffer.prefix(count), as: UTF8.self)
    }
  }

  /// Takes the first whole request off the text.
  private static func next(in text: inout String) -> String? {
    guard let end = text.range(of: "\r\n\r\n") else { return nil }
    let length = text[..<end.lowerBound].firstMatch(of: /(?i)\r\ncontent-length: *([0-9]+)/).flatMap { Int($0.1) } ?? 0
    guard text[end.upperBound...].utf8.count >= length else { return nil }
    let stop = text.utf8.index(end.upperBound, offsetBy: length)
    defer { text = String(text[stop...]) }
    return String(text[..<stop])
  }

  /// An answer with its length.
  static func answer(
    _ status: String, _ headers: [String: String] = [:], type: String = "text/html", body: String = ""
  ) -> Part {
    let lines = headers.map { "\($0): \($1)\r\n" }.joined()
    return .answer(
      "HTTP/1.1 \(status)\r\nContent-Type: \(type)\r\nContent-Length: \(body.utf8.count)\r\n\(lines)\r\n\(body)")
  }

  /// Binds a socket to a port of this machine, or to any free one. Nil: it is taken.
  private static func bind(_ socket: Int32, port: UInt16 = 0) -> Int? {
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_addr.s_addr = inet_addr("127.0.0.1")
    address.sin_port = port.bigEndian
    var length = socklen_t(MemoryLayout<sockaddr_in>.size)
    let result = withUnsafeMutablePointer(to: &address) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
        #if canImport(Glibc)
          Glibc.bind(socket, address, length) == 0 && getsockname(socket, address, &length) == 0
        #else
          Darwin.bind(socket, address, length) == 0 && getsockname(socket, address, &length) == 0
        #endif
      }
    }
    return result ? Int(UInt16(bigEndian: address.sin_port)) : nil
  }

  /// For a program that wants to be told a port. Systems give others out by themselves, so nobody takes it meanwhile.
  static func freePort() -> Int {
    #if canImport(Glibc)
      let socket = Glibc.socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
    #else
      let socket = Darwin.socket(AF_INET, SOCK_STREAM, 0)
    #endif
    defer { close(socket) }
    while true {
      if let port = bind(socket, port: .random(in: 20_000..<32_768)) { return port }
    }
  }
}
