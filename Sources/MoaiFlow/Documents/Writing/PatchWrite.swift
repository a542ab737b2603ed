import MoaiCRDT

/// A merged document write as the journal holds it (rule §4.14). It applies only at the key's revision in its
/// ``KeyWrite/condition``, which is also the link to the key's previous version.
package struct PatchWrite: Sendable, Hashable {
  /// How to rebuild the value that the author sent, if that is not the merged value.
  struct Recipe: Sendable, Hashable {
    /// The value that the patch applies to. Nil is the merged value.
    let origin: DocumentBase.Token?
    let patch: DocumentPatch
  }

  /// The value that the author sent, which is the base of its next write.
  struct Sent: Sendable, Hashable {
    let hash: UInt64
    let scope: UInt64?
    let recipe: Recipe?
  }

  /// A map or a register.
  package let type: CRDTType
  package var patch: DocumentPatch
  /// Nil if the author does not know the value.
  var sent: Sent?
  /// The result, without its base, which depends on the entry's revision.
  var report = DocumentResult()

  func result(entry: Revision, key revision: Revision) -> DocumentResult {
    var result = report
    result.base = sent.map { sent in
      let isSent = sent.recipe != nil
      return DocumentBase(
        .token(.init(isSent: isSent, revision: isSent ? entry : revision, hash: sent.hash, scope: sent.scope)))
    }
    return result
  }

  /// Whether the author knows the whole value that the write left.
  var sentStoredValue: Bool { sent.map { $0.recipe == nil && $0.scope == nil } ?? false }

  /// The number of operations that it turns into.
  var operationCount: Int { type == .map ? patch.fieldNames.count : 1 }

  /// The parts of the key that it writes.
  var parts: [Part] { type == .map ? patch.fieldNames.map(Part.field) : patch.isEmpty ? [] : [.whole] }
}

extension StateTable {
  /// The size from which a document's objects store their measures, so that later edits need not walk them.
  private static let measuredBytes = 8 << 10

  /// Turns a patch into operations on the key's top-level parts, so that readers of changes see an ordinary write.
  ///
  /// The operations have no base. They therefore also replace the hidden concurrent writes of those parts.
  ///
  /// - Parameter live: the key's slot, or nil if it is absent.
  func operations(
    for write: PatchWrite, of key: StateKey, live: Int?, agents: Agents
  ) throws(StateRefusal) -> KeyWrite {
    func shown(_ part: Part) -> StateValue? { live.flatMap { keys[$0].record.writes(of: part).shownValue(agents) } }
    if let live, keys[live].record.header.type != write.type { throw .changedSincePlanned(key) }
    let size = live.map { keys[$0].record.viewSize } ?? 0
    func patched(_ part: Part, by patch: DocumentPatch) throws(DocumentPatch.Mismatch) -> StateValue? {
      var value = try patch.applied(to: shown(part))
      // Only the bases of the largest values need digests.
      if size > StateTable.measuredBytes { value?.measure(restoresDigests: size > SwarmLimits.smallValueBytes) }
      return value
    }
    var operations: [StateOperation] = []
    do throws(DocumentPatch.Mismatch) {
      switch (write.type, write.patch) {
      case (.map, .fields(let changes)) where live != nil:
        for change in changes {
          let part = Part.field(change.name)
          operations.append(part.operation(showing: try patched(part, by: change.patch)))
        }
      case (.map, .replace(nil, .object(let object))) where live == nil:
        operations = object.fields.map { .put(field: $0.name, $0.value) }
      case (.register, let patch):
        guard let value = try patched(.whole, by: patch) else { throw DocumentPatch.Mismatch() }
        operations = [.assign(value)]
      default: throw DocumentPatch.Mismatch()
      }
    } catch {
      throw .changedSincePlanned(key)
    }
    return KeyWrite(key: key, content: .value(write.type, operations))
  }
}

// MARK: - Binary form

extension PatchWrite {
  func encode(into writer: inout ByteWriter) {
    writer.byte(type.tag)
    patch.encode(into: &writer)
    writer.maybe(sent) { sent, writer in
      writer.varint(sent.hash)
      writer.maybe(sent.scope) { $1.varint($0) }
      writer.maybe(sent.recipe) { recipe, writer in
        writer.maybe(recipe.origin) { $0.encode(into: &$1) }
        recipe.patch.encode(into: &writer)
      }
    }
    report.encode(into: &writer)
  }

  static func decode(from reader: inout ByteReader) throws(DecodingFailure) -> PatchWrite {
    let type = try reader.type("patch.crdt_type")
    var write = PatchWrite(type: type, patch: try DocumentPatch(from: &reader))
    if try reader.bool("patch.sent") {
      let hash = try reader.varint("sent.hash")
      let scope = try reader.bool("sent.scope") ? try reader.varint("sent.scope") : nil
      guard hash >> 48 == 0, (scope ?? 0) >> 32 == 0 else { throw reader.failure(.overLimit("a hash"), "patch.sent") }
      let recipe = try reader.maybe("sent.recipe") { reader throws(DecodingFailure) in
        let origin = try reader.maybe("sent.origin", DocumentBase.Token.init(from:))
        return Recipe(origin: origin, patch: try DocumentPatch(from: &reader))
      }
      write.sent = Sent(hash: hash, scope: scope, recipe: recipe)
    }
    write.report = try DocumentResult.decode(from: &reader)
    return write
  }
}
