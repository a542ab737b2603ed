extension DotMap: BinaryDotStore where Key: BinaryValue, Store: BinaryDotStore {
  /// The key of the last write, where it was put, and what the stores need.
  @usableFromInline
  @frozen
  package struct Previous: Sendable {
    @usableFromInline var key: Key?
    /// A hint: another map may have read the last write.
    @usableFromInline var slot = 0
    @usableFromInline var inner: Store.Previous

    @inlinable
    init(key: Key?, inner: Store.Previous) {
      self.key = key
      self.inner = inner
    }
  }

  @inlinable
  package static var nothingPrevious: Previous { Previous(key: nil, inner: Store.nothingPrevious) }

  @inlinable
  package func encodeWrite(_ dot: Dot, after previous: inout Previous, into writer: inout ByteWriter) {
    guard let slot = log.slot(of: dot) else { preconditionFailure("\(dot) is not in the store") }
    let key = table.keys[slot]
    key.encode(after: previous.key, into: &writer)
    previous.key = key
    stores[slot].encodeWrite(dot, after: &previous.inner, into: &writer)
  }

  @inlinable
  package mutating func expectWrites(_ count: Int, of replica: ReplicaID) {
    guard count > 0 else { return }
    let line = log.makeLine(of: replica)
    log.lines[line].entries.reserveCapacity(count)
  }

  @inlinable
  package mutating func decodeWrite(
    _ dot: Dot, after previous: inout Previous, from reader: inout ByteReader, limits: DecodingLimits
  ) throws(DecodingFailure) {
    // Taken out, since it would be copied.
    let key = try Key(after: previous.key.take(), from: &reader, field: "key", limits: limits)
    let isThere =
      previous.slot < table.keys.count && table.marks[previous.slot] != 0 && table.keys[previous.slot] == key
    let slot = isThere ? previous.slot : makeSlot(key, mark: KeyTable<Key>.mark(of: key))
    try stores[slot].decodeWrite(dot, after: &previous.inner, from: &reader, limits: limits)
    log.insert(dot, slot: slot)
    dotCount += 1
    (previous.key, previous.slot) = (key, slot)
  }
}
