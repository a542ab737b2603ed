import MoaiCRDT
public import MoaiFlow

/// An application whose signed tokens (JWTs) a hub accepts. Register it with ``TokenFile/trust(_:)``.
///
/// An issuer can grant every role except `admin`, in every swarm.
public struct TokenIssuer: Sendable, Hashable {
  /// Names the issuer in ``TokenFile/revoke(_:)``.
  public let id: TokenID
  /// The value that each token must have in its `aud` claim.
  public let audience: String
  let publicKey: [UInt8]

  /// The bytes before an Ed25519 key in a SubjectPublicKeyInfo (RFC 8410, section 4).
  private static let keyPrefix: [UInt8] = [0x30, 0x2A, 0x30, 0x05, 0x06, 0x03, 0x2B, 0x65, 0x70, 0x03, 0x21, 0x00]

  /// Creates an issuer from an Ed25519 public key, as `openssl pkey -pubout` writes it.
  public init(publicKeyPEM: String, audience: String) throws(WireError) {
    guard !publicKeyPEM.contains("PRIVATE KEY") else {
      throw WireError(
        JSONPointer("public_key"), "is a private key; extract its public key with 'openssl pkey -in FILE -pubout'")
    }
    let lines = publicKeyPEM.split(whereSeparator: \.isNewline).filter { !$0.contains("-----") }
    var generator = SystemRandomNumberGenerator()
    try self.init(
      id: TokenID(using: &generator), key: String(lines.joined().filter { !$0.isWhitespace }), audience: audience)
  }

  private init(id: TokenID, key: String, audience: String) throws(WireError) {
    guard let bytes = Base64.bytes(key), bytes.dropLast(32).elementsEqual(Self.keyPrefix) else {
      throw WireError(
        JSONPointer("public_key"),
        "must be a public Ed25519 key in PEM format; create a key with 'openssl genpkey -algorithm ed25519'")
    }
    guard 1...200 ~= audience.utf8.count, audience.utf8.allSatisfy({ 0x20..<0x7F ~= $0 }) else {
      throw WireError(JSONPointer("audience"), "must have 1 to 200 printable ASCII characters")
    }
    self.id = id
    self.audience = audience
    publicKey = bytes.suffix(32)
  }

  init(stored json: StateValue, at place: JSONPointer) throws(WireError) {
    let fields = try WireObject(json, at: place, allowing: ["id", "audience", "public_key"])
    guard let id = TokenID(try fields.text("id").string) else {
      throw WireError(place.appending("id"), "must be sixteen hexadecimal digits")
    }
    try self.init(id: id, key: try fields.text("public_key").string, audience: try fields.text("audience").string)
  }

  func acceptsSameTokens(as other: TokenIssuer) -> Bool { publicKey == other.publicKey && audience == other.audience }

  /// `{id, audience, public_key}`. The key is the middle line of its PEM file.
  package var json: StateValue {
    [
      "id": StateValue(id.description), "audience": StateValue(audience),
      "public_key": StateValue(Base64.text(Self.keyPrefix + publicKey)),
    ]
  }
}
