package import MoaiCRDT

/// A change of one record of a checkpoint; no bytes: it goes.
package struct RecordChange: Sendable, Hashable {
  package var position: CheckpointRecord.Position
  package var bytes: [UInt8]?

  package init(position: CheckpointRecord.Position, bytes: [UInt8]?) {
    self.position = position
    self.bytes = bytes
  }
}

/// Changes in the order of their positions, written one behind the other: what an engine keeps of a checkpoint that is not put together yet.
package enum RecordRun {
  /// What `update` does, in order; what is removed and then there again is there.
  package static func changes(_ update: CheckpointUpdate) -> [RecordChange] {
    sum(
      update.removed.map { RecordChange(position: $0, bytes: nil) }
        + update.upserted.map { RecordChange(position: $0.position, bytes: $0.bytes) })
  }

  /// Changes in the order of the records; of those that name one record the last counts.
  package static func sum(_ changes: [RecordChange]) -> [RecordChange] {
    let places = changes.indices.map { Place(changes[$0].position, index: $0) }.sorted { left, right in
      if left.table != right.table { return left.table < right.table }
      if left.head != right.head { return left.head < right.head }
      let (first, second) = (changes[left.index].position, changes[right.index].position)
      return first == second ? left.index < right.index : first.precedes(second)
    }
    var sum: [RecordChange] = []
    sum.reserveCapacity(places.count)
    for place in places {
      if sum.last?.position == changes[place.index].position { sum.removeLast() }
      sum.append(changes[place.index])
    }
    return sum
  }

  /// What mostly tells two positions apart, without looking at their ids: sorting moves it and compares it often.
  private struct Place {
    let table: UInt8
    let head: UInt64
    let index: Int

    init(_ position: CheckpointRecord.Position, index: Int) {
      table = position.table
      head = position.id.prefix(8).enumerated().reduce(0) { $0 | UInt64($1.element) << (56 - 8 * UInt64($1.offset)) }
      self.index = index
    }
  }

  /// The next part of at most `limit` bytes, but one change at least.
  package static func part(of changes: ArraySlice<RecordChange>, limit: Int) -> (bytes: [UInt8], count: Int) {
    var writer = ByteWriter()
    var count = 0
    for change in changes {
      let size = 30 + change.position.id.count + (change.bytes?.count ?? 0)
      guard count == 0 || writer.bytes.count + size <= limit else { break }
      writer.byte(change.position.table)
      writer.blob(change.position.id)
      writer.bool(change.bytes != nil)
      if let bytes = change.bytes { writer.blob(bytes) }
      count += 1
    }
    writer.fixed64(checksum(of: writer.bytes))
    return (writer.bytes, count)
  }

  /// Cuts a part into pieces of at most `limit` bytes, because one record can exceed what a backend stores at once.
  ///
  /// Each piece but the last ends with the complement of its own checksum. The part's checksum covers them all.
  package static func pieces(of part: [UInt8], limit: Int) -> [[UInt8]] {
    var pieces: [[UInt8]] = []
    var rest = part[...]
    while rest.count > limit {
      let content = Array(rest.prefix(limit - 8))
      var writer = ByteWriter(reservingCapacity: limit)
      writer.raw(content)
      writer.fixed64(~checksum(of: content))
      pieces.append(writer.bytes)
      rest = rest.dropFirst(content.count)
    }
    return pieces + [Array(rest)]
  }

  /// The content of a piece that further ones follow. Nil for a whole part, and for the last piece.
  package static func content(ofContinued piece: [UInt8]) -> [UInt8]? {
    var tail = ByteReader(Array(piece.suffix(8)))
    let content = Array(piece.dropLast(8))
    return (try? tail.fixed64("hash")) == ~checksum(of: content) ? content : nil
  }

  private static func checksum(of content: [UInt8]) -> UInt64 {
    var hash = StableHash()
    hash.combine(bytes: content)
    return hash.finalize()
  }

  package static func changes(in part: [UInt8]) throws(DecodingFailure) -> [RecordChange] {
    guard part.count >= 8 else { throw DecodingFailure(.truncated, field: "part", offset: 0) }
    var tail = ByteReader(Array(part.suffix(8)))
    let content = Array(part.dropLast(8))
    guard try tail.fixed64("hash") == checksum(of: content) else {
      throw DecodingFailure(.malformed("the part does not match its checksum"), field: "hash", offset: part.count - 8)
    }
    var reader = ByteReader(content)
    var changes: [RecordChange] = []
    while !reader.isAtEnd {
      let position = CheckpointRecord.Position(table: try reader.byte("table"), id: try reader.blob("id"))
      changes.append(
        RecordChange(position: position, bytes: try reader.bool("is there") ? try reader.blob("bytes") : nil))
    }
    return changes
  }
}
