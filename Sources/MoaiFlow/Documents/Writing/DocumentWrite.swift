package import MoaiCRDT

/// A write to a map or a register that never replaces or removes anything that its author had not seen (rule §4.13).
///
/// The swarm merges it with the writes since its base, or refuses it with ``DocumentRefusal/conflict(_:)``.
public struct DocumentWrite: Sendable, Hashable {
  @nonexhaustive
  public enum Content: Sendable, Hashable {
    case value(StateValue)
    /// Operations that apply in order, all or none.
    case edits([DocumentEdit])
  }

  public var content: Content
  /// Nil if the author has seen nothing of the key.
  public var base: DocumentBase?
  public var merge: DocumentMerge
  /// Whether the swarm keeps the write after a conflict, so that it can be settled.
  public var isKept: Bool

  public init(
    _ content: Content, base: DocumentBase? = nil, merge: DocumentMerge = DocumentMerge(), isKept: Bool = true
  ) {
    self.content = content
    self.base = base
    self.merge = merge
    self.isKept = isKept
  }

  /// The bytes of a whole value or a base value, for ``MergeLane``.
  var size: Int {
    let content = if case .value(let value) = content { value.encodedSize } else { 0 }
    return if case .value(let base)? = base?.kind { max(content, base.encodedSize) } else { content }
  }

  private var replacesWholeValue: Bool {
    guard case .edits(let edits) = content else { return true }
    return edits.contains { if case .set("", _, nil) = $0 { true } else { false } }
  }

  /// - Parameter field: where the write is in the request.
  func check(field: String, valueBytes: Int = SwarmLimits.maximumValueBytes) throws(SwarmError) {
    if case .value(let base)? = base?.kind { try base.checkAsDocument(field: "\(field)/base_value", bytes: valueBytes) }
    if case .token(let token)? = base?.kind, token.scope == DocumentBase.Token.diffScope, replacesWholeValue {
      throw .invalid(
        field: "\(field)/base",
        "is from a diff, which covers only edits of parts; for a whole value, pass the base of the value that you changed"
      )
    }
    if base?.isTruncated == true, replacesWholeValue {
      throw .invalid(field: "\(field)/base", "is from a truncated read; read the whole value, or edit only a part")
    }
    switch content {
    case .value(let value):
      try value.checkAsDocument(field: "\(field)/merge", bytes: valueBytes)
      if case .token(let token)? = base?.kind, token.scope != nil, !token.isAmbiguous {
        throw .invalid(
          field: "\(field)/base", "is from a read of one path or section; read the whole value, or edit only that part")
      }
    case .edits(let edits):
      guard 1...DocumentEdit.limit ~= edits.count else {
        throw .invalid(field: "\(field)/edits", "must have 1 to \(DocumentEdit.limit) operations, not \(edits.count)")
      }
      for (index, edit) in edits.enumerated() {
        try edit.check(field: "\(field)/edits/\(index)", valueBytes: valueBytes)
        // An integer in quotes is usually a mistake, which would turn an absent number into a string.
        if let amount = edit.amount?.stringValue, Int64(amount) != nil,
          merge.sameChange != .numericStrings
        {
          throw .invalid(field: "\(field)/edits/\(index)/by", "must be a number, not a string; remove the quotes")
        }
      }
    }
  }
}

extension WriteRequest {
  /// A document write, for a batch, a task's completion or a write under a lease. A key can have only one in a request.
  public init(_ key: StateKey, document: DocumentWrite, ifRevision: RevisionReference? = nil, type: CRDTType? = nil) {
    self.init(key, change: .document(document), ifRevision: ifRevision, type: type)
  }

  /// Set for a document write. ``content`` is then an empty list of operations.
  public var document: DocumentWrite? {
    switch change {
    case .document(let write): write
    case .copyEdit(let edit): edit.merging
    case .plain, .planned, .check: nil
    }
  }
}

// MARK: - JSON

extension DocumentMerge {
  package static let form = JSONRecord<DocumentMerge>(
    .optional("prefer", \.prefer, .word), .field("same_change", \.sameChange, .word, else: .standard)
  ) { DocumentMerge(prefer: $0, sameChange: $1) }
}

extension DocumentWrite {
  package static let fieldNames: Set<UTF8String> = [
    "merge", "edits", "base", "base_value", "prefer", "same_change", "keep", "if_revision", "crdt_type",
  ]

  init(fields: WireObject) throws(WireError) {
    let edits = try fields.elements("edits", atMost: DocumentEdit.limit)
    switch (fields.object["merge"], edits) {
    case (let value?, nil): content = .value(value)
    case (nil, let edits?):
      var parsed: [DocumentEdit] = []
      for (json, place) in edits { parsed.append(try DocumentEdit(json: json, at: place)) }
      content = .edits(parsed)
    default: throw WireError(fields.place, "must have exactly one of the fields merge and edits")
    }
    switch (fields.optional("base"), fields.object["base_value"]) {
    case (let json?, nil): base = try JSONForm.base.read(json, fields.place.appending("base"))
    case (nil, let value): base = value.map(DocumentBase.value)
    default: throw WireError(fields.place.appending("base_value"), "cannot be combined with base")
    }
    merge = try DocumentMerge.form.read(fields)
    isKept = fields.optional("keep") == nil ? true : try fields.flag("keep")
  }

  var fields: WireFields {
    var fields = WireFields()
    switch content {
    case .value(let value): fields.add("merge", value)
    case .edits(let edits): fields.add("edits", .array(edits.map(\.json)))
    }
    switch base?.kind {
    case .value(let value): fields.add("base_value", value)
    case .reference(let reference): fields.add("base", reference.json)
    case .token(let token): fields.add("base", text: token.description)
    case nil: break
    }
    fields.add("prefer", merge.prefer.map { StateValue($0.rawValue) })
    if merge.sameChange != .standard { fields.add("same_change", text: merge.sameChange.rawValue) }
    if !isKept { fields.add("keep", false) }
    return fields
  }
}

extension WriteRequest {
  /// `{merge or edits, base or base_value?, prefer?, same_change?, keep?, if_revision?, crdt_type?}`.
  package init(document fields: WireObject, of key: StateKey) throws(WireError) {
    self.init(
      key, document: try DocumentWrite(fields: fields), ifRevision: try fields.reference("if_revision"),
      type: try fields.choice("crdt_type", of: CRDTType.self))
  }
}
