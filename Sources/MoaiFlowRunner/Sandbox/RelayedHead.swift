/// The head of an HTTP request from a sandbox.
package struct RelayedHead: Sendable {
  package let method: String
  package var target: String
  /// The names are in lower case.
  package var headers: [(name: String, value: String)] = []

  package init?(_ bytes: [UInt8]) {
    let lines = bytes.split(separator: 10).map { $0.last == 13 ? $0.dropLast() : $0 }.filter { !$0.isEmpty }
    guard let words = lines.first?.split(separator: 32), words.count == 3, words.joined().allSatisfy({ $0 < 127 }),
      lines.joined().allSatisfy({ $0 >= 32 || $0 == 9 })
    else { return nil }
    method = String(decoding: words[0], as: UTF8.self)
    target = String(decoding: words[1], as: UTF8.self)
    for line in lines.dropFirst() {
      guard let colon = line.firstIndex(of: UInt8(ascii: ":")) else { return nil }
      headers.append(
        (
          String(decoding: line[..<colon], as: UTF8.self).lowercased(),
          String(decoding: line[(colon + 1)...].drop { $0 == 32 }, as: UTF8.self)
        ))
    }
  }

  subscript(name: String) -> String? { headers.first { $0.name == name }?.value }

  package var bytes: [UInt8] {
    Array("\(method) \(target) HTTP/1.1\r\n\(headers.map { "\($0): \($1)\r\n" }.joined())\r\n".utf8)
  }
}
