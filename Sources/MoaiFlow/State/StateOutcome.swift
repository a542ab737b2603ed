import MoaiCRDT

/// The answer to a state command that was applied: one result per key, in the order of the command.
package struct StateOutcome: Sendable, Hashable {
  /// Nearly every command writes one key; its result needs no array, neither here nor where outcomes are remembered.
  private enum Results: Sendable, Hashable {
    case one(KeyResult)
    /// Never exactly one.
    case many([KeyResult])
  }

  private let results: Results

  init(_ result: KeyResult) {
    results = .one(result)
  }

  init(keys: [KeyResult]) {
    results = keys.count == 1 ? .one(keys[0]) : .many(keys)
  }

  package var keys: [KeyResult] {
    switch results {
    case .one(let key): [key]
    case .many(let keys): keys
    }
  }

  /// The result of a command of one key; nil: it has none, or many.
  var onlyKey: KeyResult? { if case .one(let key) = results { key } else { nil } }

  var isEmpty: Bool { if case .many(let keys) = results { keys.isEmpty } else { false } }

  func forEachKey(_ body: (KeyResult) -> Void) {
    switch results {
    case .one(let key): body(key)
    case .many(let keys): keys.forEach(body)
    }
  }
}

/// What a write did to one key.
public struct KeyResult: Sendable, Hashable {
  public let key: StateKey
  /// The revision of the last entry that changed the key visibly; 0: the key is absent.
  public let revision: Revision
  /// How many entries changed the key in this incarnation.
  public let version: Int64
  /// False when the value was there already: nothing changed, nobody is told (rule §4.7).
  public let changed: Bool
  /// Up to 16 edits that were lost, because this write was concurrent with others (rules §4.4, §4.18).
  public let overwrote: [Overwritten]
  /// See ``document``.
  var documentResult: Boxed<DocumentResult>?

  /// Whether the key came into being.
  public var isCreation: Bool { changed && version == 1 }
}

/// An edit that the key does not show: a write that the writer had not seen, or the writer's own removal.
public struct Overwritten: Sendable, Hashable {
  /// The author of the lost edit.
  public let agent: AgentID
  public let revision: Revision
  /// Set if the lost edit is a removal, which this agent's concurrent write has outlasted.
  public internal(set) var removalBlockedBy: AgentID?
}

// MARK: - Binary form, for the remembered outcomes in a checkpoint

extension StateOutcome {
  func encode(into writer: inout ByteWriter) {
    writer.count(keys.count)
    for key in keys {
      writer.string(key.key.name.string)
      writer.varint(UInt64(key.revision))
      writer.signed(key.version)
      let hasRemovals = key.overwrote.contains { $0.removalBlockedBy != nil }
      writer.byte((key.changed ? 1 : 0) | (key.document == nil ? 0 : 2) | (hasRemovals ? 4 : 0))
      key.document?.encode(into: &writer)
      writer.count(key.overwrote.count)
      for lost in key.overwrote {
        writer.string(lost.agent.name.string)
        writer.varint(UInt64(lost.revision))
        if hasRemovals { writer.maybe(lost.removalBlockedBy) { $1.string($0.name.string) } }
      }
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    let count = try reader.count("outcome.keys", bytesPerElement: 5)
    var keys: [KeyResult] = []
    keys.reserveCapacity(count)
    for _ in 0..<count {
      let key = try reader.key("outcome.key")
      let revision = try reader.revision("outcome.key_revision")
      let version = try reader.signed("outcome.version")
      let flags = try reader.byte("outcome.changed")
      guard flags < 8 else { throw reader.failure(.malformed("\(flags) has unknown flags"), "outcome.changed") }
      let document = flags & 2 == 0 ? nil : Boxed.value(try DocumentResult.decode(from: &reader))
      var overwrote: [Overwritten] = []
      for _ in 0..<(try reader.count("outcome.overwrote", bytesPerElement: 2)) {
        let agent = try reader.agent("outcome.overwrote.agent")
        var lost = Overwritten(agent: agent, revision: try reader.revision("outcome.overwrote.revision"))
        if flags & 4 != 0, try reader.bool("outcome.overwrote.removal") {
          lost.removalBlockedBy = try reader.agent("outcome.overwrote.removal")
        }
        overwrote.append(lost)
      }
      guard flags & 4 == 0 || overwrote.contains(where: { $0.removalBlockedBy != nil }) else {
        throw reader.failure(.notCanonical("no removal is listed"), "outcome.overwrote")
      }
      keys.append(
        KeyResult(
          key: key, revision: revision, version: version, changed: flags & 1 != 0, overwrote: overwrote,
          documentResult: document))
    }
    self.init(keys: keys)
  }
}
