import MoaiCRDT

/// The result of validating the value that an entry gives a key (rule §4.19).
///
/// A hub validates before it appends the entry, which carries the verdict. Applying the entry never runs the validator,
/// so a corrected validator cannot change a replay.
package struct SchemaVerdict: Sendable, Hashable {
  /// What the value was computed from and checked against. The verdict holds only while this is unchanged.
  struct Premise: Sendable, Hashable {
    let key: StateKey
    /// The last entry that touched the key, or 0 if the key was absent.
    let touchedAt: Revision
    /// See ``KeySchema/hash``.
    let schema: UInt64
  }

  let premise: Premise
  /// Empty if the value is valid.
  let violations: [SchemaViolation]

  func encode(into writer: inout ByteWriter) {
    writer.string(premise.key.name.string)
    writer.varint(UInt64(premise.touchedAt))
    writer.fixed64(premise.schema)
    writer.list(violations) { $0.encode(into: &$1) }
  }

  static func decode(from reader: inout ByteReader) throws(DecodingFailure) -> SchemaVerdict {
    let premise = Premise(
      key: try reader.key("verdict.key"), touchedAt: try reader.revision("verdict.touched_at"),
      schema: try reader.fixed64("verdict.schema"))
    return SchemaVerdict(premise: premise, violations: try reader.list("verdict.violations", SchemaViolation.decode))
  }
}

extension StateTable {
  /// The current premise of each written key that has a schema.
  func premises(of writes: [KeyWrite], settings: SwarmSettings) -> [SchemaVerdict.Premise] {
    guard settings.hasSchemas else { return [] }
    var seen: Set<StateKey> = []
    return writes.compactMap { write in
      guard seen.insert(write.key).inserted, let schema = settings.policy(for: write.key)?.schema else { return nil }
      let touchedAt = liveSlot(of: write.key).map { keys[$0].record.touchedAt } ?? 0
      return SchemaVerdict.Premise(key: write.key, touchedAt: touchedAt, schema: schema.hash)
    }
  }

  /// Refuses a transaction that has left a value in a key with a schema, unless a verdict allows that value.
  ///
  /// - Parameter premises: the premises from before the transaction's writes.
  func requireVerdicts(for premises: [SchemaVerdict.Premise], in transaction: borrowing Transaction)
    throws(StateRefusal)
  {
    guard !premises.isEmpty else { return }
    let verdicts = Dictionary(transaction.verdicts.map { ($0.premise, $0.violations) }) { $1 }
    let touched = Set(transaction.touchedKeys)
    let written = premises.filter { liveSlot(of: $0.key).map(touched.contains) == true }
    if let premise = written.first(where: { verdicts[$0] == nil }) { throw .notValidated(premise.key) }
    for premise in written {
      if let violations = verdicts[premise], !violations.isEmpty { throw .schemaViolation(premise.key, violations) }
    }
  }

  /// Nil if the key is absent.
  func liveSlot(of key: StateKey) -> Int? { keys.slot(of: key).flatMap { keys[$0].record.isDeleted ? nil : $0 } }
}
