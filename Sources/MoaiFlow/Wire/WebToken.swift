import MoaiCRDT

/// A JSON Web Token (RFC 7519) with the algorithm EdDSA (RFC 8037). Reading it does not verify its signature.
///
/// It is in this module so that the fuzzer does not have to build the hub.
package struct WebToken: Sendable {
  /// The longest token. It still fits into the dashboard's cookie.
  package static let byteLimit = 4_000

  /// The bytes that the signature covers.
  package let message: [UInt8]
  package let signature: [UInt8]
  package let claims: StateObject
  package let audiences: [String]
  /// The times are milliseconds since 1970, and before the year 10000.
  package let issuedAt: Int64
  package let notBefore: Int64?
  package let expiresAt: Int64

  private static let dot = UInt8(ascii: ".")

  /// Whether a text is meant as a JWT, even if it is not a valid one.
  package static func resembles(_ text: Substring) -> Bool { text.utf8.contains(dot) }

  /// Requires the claims `aud`, `iat` and `exp`. Ignores headers that name a key, such as `jwk` and `kid`.
  package init(_ text: [UInt8]) throws(WireError) {
    guard text.count <= Self.byteLimit else { throw WireError(.root, "it has more than \(Self.byteLimit) bytes") }
    let parts = text.split(separator: Self.dot, omittingEmptySubsequences: false)
    guard parts.count == 3 else { throw WireError(.root, "it must have three parts, separated by dots") }
    let header = try Self.object(parts[0], named: "header")
    // RFC 9864 gives the same algorithm a second name.
    guard header["alg"] == "EdDSA" || header["alg"] == "Ed25519" else {
      throw WireError(.root, "its algorithm must be EdDSA")
    }
    guard header["crit"] == nil else { throw WireError(.root, "the header crit is not supported") }
    guard let signature = Self.decode(parts[2]), signature.count == 64 else {
      throw WireError(.root, "its signature must be 64 bytes in base64url")
    }
    self.signature = signature
    message = Array(text[..<parts[1].endIndex])
    claims = try Self.object(parts[1], named: "payload")
    let fields = WireObject(trusted: claims, at: .root)
    let audience = try fields.required("aud")
    audiences = try (audience.arrayValue ?? [audience]).map { value throws(WireError) in
      try WireObject.text(value, JSONPointer("aud")).string
    }
    issuedAt = try Self.time("iat", in: fields)
    notBefore = fields.optional("nbf") == nil ? nil : try Self.time("nbf", in: fields)
    expiresAt = try Self.time("exp", in: fields)
  }

  private static func time(_ name: String, in fields: WireObject) throws(WireError) -> Int64 {
    let value = try fields.required(name)
    guard let seconds = value.intValue.map({ Double($0) }) ?? value.doubleValue, 0..<253_402_300_800 ~= seconds else {
      throw WireError(JSONPointer.root.appending(name), "must be a number of seconds since 1970")
    }
    return Int64(seconds * 1_000)
  }

  private static func object(_ part: ArraySlice<UInt8>, named name: String) throws(WireError) -> StateObject {
    let parser = JSONParser(limits: JSONLimits(bytes: byteLimit, depth: 16))
    guard let bytes = decode(part), let object = try? parser.parse(approximatingLargeIntegers(in: bytes)).objectValue
    else {
      throw WireError(.root, "its \(name) must be a JSON object in base64url, without repeated fields")
    }
    return object
  }

  /// Turns integers beyond 64 bits into doubles. Issuers put such IDs into claims that the hub does not read.
  private static func approximatingLargeIntegers(in json: [UInt8]) -> [UInt8] {
    var result: [UInt8] = []
    var rest = json[...]
    var isInString = false
    while let byte = rest.first {
      let number = rest.prefix { !isInString && "0123456789+-.eE".utf8.contains($0) }
      let isEscape = isInString && byte == UInt8(ascii: "\\")
      let token = rest.prefix(isEscape ? 2 : max(1, number.count))
      rest = rest.dropFirst(token.count)
      result += token
      if byte == UInt8(ascii: "\"") { isInString.toggle() }
      let isInteger = number.count > 18 && !number.contains { ".eE".utf8.contains($0) }
      if isInteger, Int64(String(decoding: number, as: UTF8.self)) == nil { result += ".0".utf8 }
    }
    return result
  }

  /// Accepts only canonical base64url without padding, so that a signature has one spelling.
  private static func decode(_ part: ArraySlice<UInt8>) -> [UInt8]? {
    var standard: [UInt8] = []
    for byte in part {
      switch byte {
      case UInt8(ascii: "+"), UInt8(ascii: "/"), UInt8(ascii: "="): return nil
      case UInt8(ascii: "-"): standard.append(UInt8(ascii: "+"))
      case UInt8(ascii: "_"): standard.append(UInt8(ascii: "/"))
      default: standard.append(byte)
      }
    }
    while !standard.count.isMultiple(of: 4) { standard.append(UInt8(ascii: "=")) }
    return Base64.bytes(String(decoding: standard, as: UTF8.self))
  }
}
