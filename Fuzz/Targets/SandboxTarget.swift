import MoaiFlowRunner

/// A request that a sandboxed command sends to the web proxy or the hub's gateway.
package enum SandboxTarget: FuzzTarget {
  package static let name = "sandbox"
  package static let words = ["CONNECT ", "\r\n", ": ", "[::1]", ":443", "http://"]

  package static func seeds() -> [[UInt8]] {
    [
      "CONNECT example.org:443 HTTP/1.1\r\nHost: example.org\r\n\r\n",
      "PUT /v1/a?b=c HTTP/1.1\r\nContent-Length: 0\r\n\r\n",
    ].map { Array($0.utf8) }
  }

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    guard let head = RelayedHead(input) else { return false }
    try Finding.unless(head.bytes.count { $0 == 10 || $0 == 13 } == 2 * head.headers.count + 4, "a field adds a line")
    if let endpoint = Endpoint(head.target) {
      try Finding.unless(Endpoint("\(endpoint)") == endpoint, "an endpoint changes when it is printed")
    }
    return true
  }
}
