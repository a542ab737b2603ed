import MoaiFlow

/// A signed token, or the JSON of its claims, which mutations of base64 would rarely keep valid.
package enum TokenTarget: FuzzTarget {
  package static let name = "token"
  package static let words = ["\"aud\"", "\"iat\"", "\"nbf\"", "\"exp\"", "1e308", "9223372036854775807", "."]

  package static func seeds() -> [[UInt8]] {
    let claims = [
      #"{"aud": "hub", "iat": 1800000000, "exp": 1800000600, "swarm": "acme", "role": "agent", "sub": "kim"}"#,
      #"{"aud": ["a", "b"], "iat": 0.5, "nbf": 1e9, "exp": 253402300799, "other": {"groups": ["editors", null]}}"#,
    ].map { Array($0.utf8) }
    return claims + claims.map(token)
  }

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    let text = input.first == UInt8(ascii: "{") ? token(claims: input) : input
    guard let token = try? WebToken(text) else { return false }
    try Finding.unless(
      token.message + Array(".\(encode(token.signature))".utf8) == text, "the signature leaves out a part of the token")
    let times = [token.issuedAt, token.expiresAt, token.notBefore ?? 0]
    try Finding.unless(times.allSatisfy { $0 >= 0 && $0 < 1 << 48 }, "a sum of the times \(times) could overflow")
    return true
  }

  private static func encode(_ bytes: [UInt8]) -> String {
    String(Base64.text(bytes).filter { $0 != "=" }.map { $0 == "+" ? "-" : $0 == "/" ? "_" : $0 })
  }

  private static func token(claims: [UInt8]) -> [UInt8] {
    let parts: [[UInt8]] = [Array(#"{"alg":"EdDSA","typ":"JWT"}"#.utf8), claims, Array(192...255)]
    return Array(parts.map(encode).joined(separator: ".").utf8)
  }
}
