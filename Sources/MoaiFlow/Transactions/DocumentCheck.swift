import MoaiCRDT

/// A condition of a change: a part that its author has read must still have the same value (rule §4.20).
package struct DocumentCheck: Sendable, Hashable {
  enum Expectation: Sendable, Hashable {
    /// See ``CheckedPart/digest``. It needs no history.
    case digest(UInt64)
    /// The part has the value that it had in this version of the key.
    case base(DocumentBase)
  }

  let path: DocumentPath
  let expected: Expectation
}

extension WriteRequest {
  /// A check, to list with the writes of a batch, a completion, a proposal or a question.
  ///
  /// The writes apply only if the part at `path` has the value that it had at `base`. A check has no ``KeyResult``.
  /// ``StateSynchronizer/transact(attempts:isolation:_:)`` adds its checks for you.
  ///
  /// - Parameters:
  ///   - key: the key that you read.
  ///   - path: the part that you rely on. A path with an index checks the whole list.
  ///   - base: the base of your read, or `.revision(0)` if the key was absent.
  public init(checking key: StateKey, path: DocumentPath = .root, base: DocumentBase) {
    var expected = DocumentCheck.Expectation.base(base)
    if case .value(let value) = base.kind { expected = .digest(CheckedPart(path, in: value).digest) }
    self.init(key, change: .check(DocumentCheck(path: path, expected: expected)))
  }

  package var check: DocumentCheck? { if case .check(let check) = change { check } else { nil } }
}

extension [WriteRequest] {
  /// Whether there is a check or a document write, which the swarm must plan from snapshots of their keys.
  package var needsSnapshots: Bool { contains { $0.document != nil || $0.check != nil } }
}

/// The part of a value that a check covers.
struct CheckedPart: Sendable {
  let path: DocumentPath
  /// Nil if the part is absent.
  let value: StateValue?

  /// An index selects another item after an insertion, so a path with an index covers the whole list.
  init(_ requested: DocumentPath, in root: StateValue?) {
    var part = root
    var depth = 0
    for segment in requested.segments {
      if part?.arrayValue != nil, !segment.selectsItemByID { break }
      part = part?[path: DocumentPath(segments: [segment])]
      depth += 1
    }
    path = requested.prefix(depth)
    value = part
  }

  /// A stable hash of the part. Its cost is linear in the part's size.
  var digest: UInt64 {
    var hash = StableHash()
    hash.combine(UInt64(path.segments.count))
    value?.digest(into: &hash)
    return hash.finalize()
  }
}

extension UTF8String {
  /// Whether this segment of a path has the form `id=VALUE`.
  var selectsItemByID: Bool { if case .id? = ListSelector(self) { true } else { false } }
}

extension DocumentPath {
  /// Whether the other path is this one, or leads to a part inside it.
  func contains(_ other: DocumentPath) -> Bool { other.segments.starts(with: segments) }
}

// MARK: - JSON

extension DocumentCheck {
  package static let asked: [JSONSchema.Field] = [
    .text("state_key").required, .text("path"), .reference("check").required,
  ]

  init(fields: WireObject) throws(WireError) {
    let place = fields.place
    path =
      try fields.optional("path").map { json throws(WireError) in
        try JSONForm.path.read(json, place.appending("path"))
      } ?? .root
    guard path.segments.count <= ValueLimits.default.depth else {
      throw WireError(place.appending("path"), "must have at most \(ValueLimits.default.depth) segments")
    }
    expected = try Expectation(json: try fields.required("check"), at: place.appending("check"))
  }

  var fields: WireFields {
    var fields = WireFields()
    fields.add("check", expected.json)
    if !path.isRoot { fields.add("path", text: path.description) }
    return fields
  }
}

extension DocumentCheck.Expectation {
  private static let digestPrefix = "d-"

  init(json: StateValue, at place: JSONPointer) throws(WireError) {
    if let text = json.stringValue, text.hasPrefix(Self.digestPrefix),
      let digest = Epoch(digits: text.utf8.dropFirst(Self.digestPrefix.count))
    {
      self = .digest(digest.rawValue)
    } else {
      self = .base(try JSONForm.base.read(json, place))
    }
  }

  var json: StateValue {
    switch self {
    case .digest(let digest): StateValue(Self.digestPrefix + Epoch(digest).description)
    case .base(let base): StateValue(base.text ?? "")
    }
  }
}
