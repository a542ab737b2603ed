import MoaiCRDT

/// What of an offline replica's writes others had met and removed before the journal got them (rule §5.6). When they come, they enter
/// without effect.
struct EarlyRemovals: Sendable {
  /// Up to which number the replica's writes to a key are gone; 0: none.
  struct OfKey: Sendable {
    /// To all of the key.
    var whole: UInt64 = 0
    var parts: [Part: UInt64] = [:]
  }

  /// Bytes that their names take at most, about. Raising it lets more be removed in time, and costs memory and checkpoints as
  /// much for each replica that stays away.
  private static let byteLimit = 1 << 20

  private(set) var keys: [StateKey: OfKey] = [:]
  /// The last write that is concerned.
  private(set) var last: UInt64 = 0
  /// Follows from `keys`, so that a swarm which was loaded stops at the same one.
  private var bytes = 0

  /// Notes what a write removes of all that the replica had written up to a number.
  mutating func note(_ write: KeyWrite, upTo number: UInt64) {
    if case .delete = write.content, bytes < EarlyRemovals.byteLimit { insert(nil, of: write.key, upTo: number) }
    for operation in write.operations where bytes < EarlyRemovals.byteLimit {
      if let part = operation.removedPart { insert(part, of: write.key, upTo: number) }
    }
  }

  /// - Parameter part: nil: all of the key.
  private mutating func insert(_ part: Part?, of key: StateKey, upTo number: UInt64) {
    last = max(last, number)
    // Taken out, so that its parts are changed in place.
    var gone = keys.removeValue(forKey: key) ?? OfKey()
    let size = 64 + key.name.count
    if let part {
      let old = gone.parts.updateValue(max(number, gone.parts[part] ?? 0), forKey: part)
      if old == nil { bytes += size + part.nameSize }
    } else {
      if gone.whole == 0 { bytes += size }
      gone.whole = max(gone.whole, number)
    }
    keys[key] = gone
  }

  /// What is left of a write of the replica; nil: nothing. What is gone still takes away what it had replaced.
  ///
  /// - Parameter first: the number of the write.
  func rest(of write: KeyWrite, first: UInt64) -> KeyWrite? {
    guard let gone = keys[write.key] else { return write }
    if first + write.numbers - 1 <= gone.whole { return nil }
    var number = first
    let operations = write.operations.map { operation in
      number += 1
      guard let part = operation.writtenPart, number <= gone.parts[part] ?? 0 else { return operation }
      return part.removal ?? operation
    }
    let content: KeyWrite.Content =
      switch write.content {
      case .operations: .operations(operations)
      case .value(let type, _): .value(type, operations)
      case .delete, .patch: write.content
      }
    return KeyWrite(
      key: write.key, content: content, base: write.base, declaredType: write.declaredType, strategy: write.strategy)
  }
}

extension StateOperation {
  /// The field or element that it takes away.
  fileprivate var removedPart: Part? {
    switch self {
    case .remove(let element): .element(element)
    case .removeField(let field): .field(field)
    case .increment, .share, .add, .put, .assign: nil
    }
  }

  fileprivate var writtenPart: Part? {
    switch self {
    case .add(let element): .element(element)
    case .put(let field, _): .field(field)
    case .increment, .share, .remove, .removeField, .assign: nil
    }
  }
}

extension Part {
  fileprivate var nameSize: Int {
    switch self {
    case .whole: 0
    case .field(let field): field.count
    case .element(let element): element.encodedSize
    }
  }

  fileprivate var removal: StateOperation? {
    switch self {
    case .whole: nil
    case .field(let field): .removeField(field)
    case .element(let element): .remove(element)
    }
  }
}

extension StateTable {
  /// Whether what a write removes, which was just applied, concerns writes as well that come later. Not if it would delete a counter on
  /// which others have counted since: that stays whole (rule §4.8).
  func earlyRemoves(_ write: KeyWrite) -> Bool {
    guard case .delete = write.content, let slot = keys.slot(of: write.key) else { return true }
    return keys[slot].record.isDeleted || keys[slot].record.header.type != .counter
  }
}

extension ReplicaTable {
  /// All that is gone before it comes, by whose it is.
  var removed: [ReplicaID: EarlyRemovals] {
    var removed: [ReplicaID: EarlyRemovals] = [:]
    for slot in replicas.rows.indices where !replicas[slot].record.removed.keys.isEmpty {
      removed[replicas.id(of: slot)] = replicas[slot].record.removed
    }
    return removed
  }
}

extension Command {
  /// Whether what it removes may concern writes that the journal does not have yet.
  var removesAhead: Bool {
    guard case .replica(.delta(let delta)) = self, !delta.seen.isEmpty else { return false }
    return delta.writes.contains { write in
      if case .delete = write.content { return true }
      return write.operations.contains { $0.removedPart != nil }
    }
  }
}

// MARK: - Binary form

extension EarlyRemovals {
  func encode(into writer: inout ByteWriter) {
    writer.count(keys.count)
    for (key, gone) in keys.sorted(by: { $0.key < $1.key }) {
      writer.string(key.name.string)
      writer.varint(gone.whole)
      writer.count(gone.parts.count)
      for (part, number) in gone.parts.sorted(by: { $0.key.precedes($1.key) }) {
        writer.part(part)
        writer.varint(number)
      }
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    for _ in 0..<(try reader.count("replica.removed", bytesPerElement: 3)) {
      let key = try reader.key("replica.removed.key")
      let whole = try reader.varint("replica.removed.whole")
      if whole > 0 { insert(nil, of: key, upTo: whole) }
      for _ in 0..<(try reader.count("replica.removed.parts", bytesPerElement: 3)) {
        let part = try reader.part()
        insert(part, of: key, upTo: try reader.varint("replica.removed.part"))
      }
    }
  }
}
