import MoaiCRDT

/// The answer to a state command that was applied: one result per key, in the order of the command.
public struct StateOutcome: Sendable, Hashable {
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

  public var keys: [KeyResult] {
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
  /// Whose writes, newer than the writer's base, this write now hides; at most 16 (rule §4.4).
  public let overwrote: [Overwritten]
  /// See ``document``.
  var documentResult: Boxed<DocumentResult>?

  /// Whether the key came into being.
  public var isCreation: Bool { changed && version == 1 }
}

/// A write that the writer had not seen and whose value is no longer shown.
public struct Overwritten: Sendable, Hashable {
  public let agent: AgentID
  public let revision: Revision
}

// MARK: - Binary form, for the remembered outcomes in a checkpoint

extension StateOutcome {
  func encode(into writer: inout ByteWriter) {
    writer.count(keys.count)
    for key in keys {
      writer.string(key.key.name.string)
      writer.varint(UInt64(key.revision))
      writer.signed(key.version)
      writer.byte((key.changed ? 1 : 0) | (key.document == nil ? 0 : 2))
      key.document?.encode(into: &writer)
      writer.count(key.overwrote.count)
      for lost in key.overwrote {
        writer.string(lost.agent.name.string)
        writer.varint(UInt64(lost.revision))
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
      guard flags < 4 else { throw reader.failure(.malformed("\(flags) has unknown flags"), "outcome.changed") }
      let document = flags & 2 == 0 ? nil : Boxed.value(try DocumentResult.decode(from: &reader))
      var overwrote: [Overwritten] = []
      for _ in 0..<(try reader.count("outcome.overwrote", bytesPerElement: 2)) {
        let agent = try reader.agent("outcome.overwrote.agent")
        overwrote.append(Overwritten(agent: agent, revision: try reader.revision("outcome.overwrote.revision")))
      }
      keys.append(
        KeyResult(
          key: key, revision: revision, version: version, changed: flags & 1 != 0, overwrote: overwrote,
          documentResult: document))
    }
    self.init(keys: keys)
  }
}
