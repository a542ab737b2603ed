import MoaiCRDT

/// The version of a document that a write started from (rule §4.15).
///
/// Use the `base` of your last read or write of the key. After a write, that names the value that you sent, so your
/// next write does not seem to remove what other agents have added meanwhile.
public struct DocumentBase: Sendable, Hashable {
  enum Kind: Sendable, Hashable {
    case token(Token)
    case reference(RevisionReference)
    case value(StateValue)
  }

  let kind: Kind

  init(_ kind: Kind) { self.kind = kind }

  /// The key's value at a cursor.
  public static func cursor(_ cursor: Cursor) -> DocumentBase { DocumentBase(.reference(.cursor(cursor))) }
  /// The key's value at a revision.
  public static func revision(_ revision: Revision) -> DocumentBase { DocumentBase(.reference(.revision(revision))) }
  /// The value itself. This base needs no history, so it never becomes too old.
  public static func value(_ value: StateValue) -> DocumentBase { DocumentBase(.value(value)) }

  /// Reads ``text``, a cursor or a revision. Returns nil for any other text.
  public init?(_ text: String) {
    guard let kind = Token(text).map(Kind.token) ?? RevisionReference(text).map(Kind.reference) else { return nil }
    self.kind = kind
  }

  /// The opaque text that the HTTP API uses. Nil for ``value(_:)``.
  public var text: String? {
    switch kind {
    case .token(let token): token.description
    case .reference(let reference): reference.queryText
    case .value: nil
    }
  }
}

extension DocumentBase {
  /// Names a value that the swarm can rebuild.
  ///
  /// The hash covers the key and the value. It therefore also detects a revision that a restore has given a new meaning.
  package struct Token: Sendable, Hashable, CustomStringConvertible {
    /// If true, it names the value that the write at `revision` sent. Otherwise it names the stored value.
    let isSent: Bool
    let revision: Revision
    let hash: UInt64
    /// Set if only the part at one path was read: the hash of that path.
    let scope: UInt64?

    /// The scope of a token that edits made from an ambiguous base. It covers all paths, and is as ambiguous as that base.
    static let ambiguousScope: UInt64 = 1

    /// The scope of a `diff_base`. It covers edits at all paths, but no whole value, which could lack the diff.
    static let diffScope: UInt64 = 0xFFFF_FFFF

    /// The scope of a truncated read. It covers edits at all paths, unless they replace a part that may have been cut.
    static let truncatedScope: UInt64 = 0xFFFF_FFFE

    var isAmbiguous: Bool { isSent && scope == Token.ambiguousScope }

    /// Models must type a token, so its hashes are short.
    private static let hashDigits = 12
    private static let scopeDigits = 8

    static func hash(of value: StateValue, in key: StateKey) -> UInt64 {
      // Stored bases fix these hashes: the whole encoding up to this size, and the objects' digests above it.
      guard value.encodedSize <= SwarmLimits.smallValueBytes else {
        var hash = StableHash()
        hash.combine(bytes: Array(key.name.string.utf8))
        value.digest(into: &hash)
        return hash.finalize() >> (64 - 4 * hashDigits)
      }
      var writer = ByteWriter(reservingCapacity: 256)
      writer.string(key.name.string)
      value.encode(into: &writer)
      return writer.bytes.stableHash >> (64 - 4 * hashDigits)
    }

    static func scope(of path: DocumentPath) -> UInt64 {
      var writer = ByteWriter()
      writer.path(path)
      return max(writer.bytes.stableHash >> (64 - 4 * scopeDigits), ambiguousScope + 1)
    }

    /// Such as `r12-3fa9c2d1e0b4`.
    package var description: String {
      func digits(_ number: UInt64, _ count: Int) -> String { "-" + Epoch(number).description.suffix(count) }
      return (isSent ? "w" : "r") + "\(revision)" + digits(hash, Token.hashDigits)
        + (scope.map { digits($0, Token.scopeDigits) } ?? "")
    }
  }
}

extension DocumentBase {
  /// The base for a reader who has seen only the start of the value. Nil unless this is the base of a whole value.
  package var truncated: DocumentBase? {
    guard case .token(let token) = kind, token.scope == nil else { return nil }
    return DocumentBase(
      .token(Token(isSent: token.isSent, revision: token.revision, hash: token.hash, scope: Token.truncatedScope)))
  }

  package var isTruncated: Bool {
    guard case .token(let token) = kind else { return false }
    return token.scope == Token.truncatedScope
  }
}

extension DocumentBase.Token {
  init?(_ text: String) {
    let parts = text.dropFirst().split(separator: "-", maxSplits: 3)
    guard 2...3 ~= parts.count, let revision = Revision(canonical: Array(parts[0].utf8)[...]),
      let hash = UInt64(parts[1], radix: 16)
    else { return nil }
    self.init(
      isSent: text.first == "w", revision: revision, hash: hash,
      scope: parts.count == 3 ? UInt64(parts[2], radix: 16) : nil)
    guard description == text else { return nil }
  }

  func encode(into writer: inout ByteWriter) { writer.string(description) }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    guard let token = DocumentBase.Token(try reader.string("base", limit: 64)) else {
      throw reader.failure(.malformed("must be a base"), "base")
    }
    self = token
  }
}

extension StateReading {
  /// The base for a document write that starts from this reading. It costs a hash of the value.
  public var base: DocumentBase { base(of: .root) }

  /// The base for edits at or below a path.
  package func base(of path: DocumentPath) -> DocumentBase {
    typealias Token = DocumentBase.Token
    let scope = path.isRoot ? nil : Token.scope(of: path)
    return DocumentBase(
      .token(Token(isSent: false, revision: revision, hash: Token.hash(of: value, in: key), scope: scope)))
  }
}

extension JSONForm where Value == DocumentBase {
  static var base: JSONForm {
    JSONForm(schema: ["type": "string"], write: { StateValue($0.text ?? "") }) { json, place throws(WireError) in
      if case .int(let number) = json, number >= 0 { return .revision(number) }
      guard let base = json.stringValue.flatMap({ DocumentBase($0) }) else {
        throw WireError(place, "must be the base of a read or write, such as \"r12-3fa9c2d1e0b4\", or a revision")
      }
      return base
    }
  }
}
