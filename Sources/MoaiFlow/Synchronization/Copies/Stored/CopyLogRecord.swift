import MoaiCRDT

/// One record of a copy's log: the changes since the record before it (`docs/internals/CopyStores.md`).
package struct CopyLogRecord: Sendable {
  struct Edit: Sendable {
    let edit: CopyEdit
    /// In milliseconds since 1970.
    let time: Int64
    let paths: [DocumentPath]
    let isContested: Bool
  }

  /// The fields that each record repeats.
  struct Head: Sendable, Hashable {
    var cursor: Cursor?
    var policy = CopyPolicy()
    var openings: [StoredEdits.Opening] = []
    var heard: Revision = 0
    var decided: UInt64 = 0
    var sent: UInt64 = 0
    var lastEdit: UInt64 = 0
  }

  var head: Head
  /// Changes the confirmed value.
  var patch: DocumentPatch
  /// New pending edits. If they start with the oldest, they replace the earlier ones.
  var edits: [Edit] = []
  var refused: [RefusedEdit] = []
  var discarded: [UInt64] = []
}

extension CopyLogRecord {
  private static let steps = JSONForm.list(DocumentChange.form.form)

  func encoded() -> [UInt8] {
    var writer = ByteWriter(reservingCapacity: 256)
    writer.maybe(head.cursor) { JSONForm.cursor.write($0).encode(into: &$1) }
    CopyPolicy.form.json(of: head.policy).encode(into: &writer)
    writer.list(head.openings) { opening, writer in
      writer.fixed64(opening.id.rawValue)
      writer.varint(opening.lastEdit)
    }
    for number in [UInt64(head.heard), head.decided, head.sent, head.lastEdit] { writer.varint(number) }
    patch.encode(into: &writer)
    writer.list(edits) { edit, writer in
      edit.edit.json.encode(into: &writer)
      writer.signed(edit.time)
      writer.list(edit.paths) { $1.path($0) }
      writer.bool(edit.isContested)
    }
    writer.list(refused) { edit, writer in
      writer.varint(edit.id)
      edit.reason.encode(into: &writer)
      Self.steps.write(edit.patch).encode(into: &writer)
      writer.list(edit.operations) { StateValue.array([$0.json]).encode(into: &$1) }
    }
    writer.list(discarded) { $1.varint($0) }
    return writer.bytes
  }

  package init(decoding bytes: [UInt8]) throws(DecodingFailure) {
    var reader = ByteReader(bytes)
    head = Head()
    if try reader.bool("copy.cursor") { head.cursor = try reader.json { try JSONForm.cursor.read($0, .root) } }
    head.policy = try reader.json { try CopyPolicy.form.read(json: $0) }
    head.openings = try reader.list("copy.openings") { reader throws(DecodingFailure) in
      StoredEdits.Opening(id: ReplicaID(try reader.fixed64("copy.id")), lastEdit: try reader.editNumber("copy.last"))
    }
    head.heard = try reader.revision("copy.heard")
    head.decided = try reader.editNumber("copy.decided")
    head.sent = try reader.editNumber("copy.sent")
    head.lastEdit = try reader.editNumber("copy.last")
    patch = try DocumentPatch(from: &reader)
    edits = try reader.list("copy.edits") { reader throws(DecodingFailure) in
      Edit(
        edit: try reader.json { try CopyEdit(json: $0, at: .root) }, time: max(0, try reader.signed("edit.time")),
        paths: try reader.list("edit.paths") { reader throws(DecodingFailure) in try reader.path("edit.paths") },
        isContested: try reader.bool("edit.contested"))
    }
    refused = try reader.list("copy.refused") { reader throws(DecodingFailure) in
      let id = try reader.editNumber("refused.id")
      let reason = try Refusal(from: &reader)
      let patch = try reader.json { try Self.steps.read($0, .root) }
      let operations = try reader.list("refused.operations") { reader throws(DecodingFailure) in
        try reader.json { try StateOperation.list(json: $0, at: .root) }
      }
      return RefusedEdit(id: id, reason: reason, patch: patch, operations: Array(operations.joined()))
    }
    discarded = try reader.list("copy.discarded") { reader throws(DecodingFailure) in try reader.varint("refused.id") }
    try reader.finish("copy")
  }
}

extension ByteReader {
  /// Reads a part that is stored in its JSON form, which the HTTP API keeps stable.
  fileprivate mutating func json<Value>(_ read: (StateValue) throws -> Value) throws(DecodingFailure) -> Value {
    let json = try StateValue(from: &self, limits: ValueLimits(depth: ValueLimits.stored.depth + 4))
    do { return try read(json) } catch { throw failure(.malformed("\(error)"), "copy") }
  }
}
