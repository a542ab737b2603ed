import MoaiCRDT

/// The size, depth and digest of an object, packed into one word.
///
/// Versions of a document share the objects that did not change. With their measures, checking a new version costs
/// only the containers and texts on the way to the change.
struct ValueMeasure: Sendable {
  static let unknown = ValueMeasure(bits: 0)

  private let bits: UInt64

  private init(bits: UInt64) { self.bits = bits }

  /// The result is unknown if a number does not fit.
  init(size: Int, depth: Int, digest: UInt32) {
    bits = size < 1 << 25 && depth < 1 << 7 ? UInt64(size) << 39 | UInt64(depth) << 32 | UInt64(digest) : 0
  }

  var isKnown: Bool { bits != 0 }
  var size: Int { Int(bits >> 39) }
  var depth: Int { Int(bits >> 32 & 0x7F) }
  /// 0 if it has not been computed. Unlike the size, it cannot follow a change without a pass over all fields.
  var digest: UInt32 { UInt32(truncatingIfNeeded: bits) }

  func isKnown(withDigest: Bool) -> Bool { withDigest ? digest != 0 : isKnown }
}

extension StateValue {
  /// Stores the measure of each object that has none. The value stays equal. Its numbers must be finite.
  ///
  /// - Parameter restoresDigests: whether to compute the digests that changes of wide objects have dropped.
  package mutating func measure(restoresDigests: Bool = true) {
    guard lacksMeasure(orDigest: restoresDigests) else { return }
    // Clearing `self` leaves one reference to the container, so that it changes in place.
    if var object = objectValue {
      self = .null
      for index in object.fields.indices where object.fields[index].value.lacksMeasure(orDigest: restoresDigests) {
        object.fields[index].value.measure(restoresDigests: restoresDigests)
      }
      let whole = StateValue.object(object)
      let skipsDigest = !restoresDigests && object.fields.contains { $0.value.lacksMeasure(orDigest: true) }
      object.measure = ValueMeasure(
        size: whole.encodedSize, depth: whole.depth, digest: skipsDigest ? 0 : object.digest)
      self = .object(object)
    } else if var items = arrayValue {
      self = .null
      var start = 0
      while let index = items.firstLackingMeasure(orDigest: restoresDigests, from: start) {
        items[index].measure(restoresDigests: restoresDigests)
        start = index + 1
      }
      self = .array(items)
    }
  }

  fileprivate func lacksMeasure(orDigest needsDigest: Bool) -> Bool {
    switch self {
    case .object(let object): !object.measure.isKnown(withDigest: needsDigest)
    case .array(let items): items.firstLackingMeasure(orDigest: needsDigest, from: 0) != nil
    default: false
    }
  }

  /// Feeds the value to a hash. Each object counts as its digest, so a measured one costs O(1).
  package func digest(into hash: inout StableHash) {
    switch self {
    case .null: hash.combine(UInt64(0))
    case .bool(let value): hash.combine(value ? UInt64(2) : 1)
    case .int(let value):
      hash.combine(UInt64(3))
      hash.combine(value)
    case .double(let value):
      hash.combine(UInt64(4))
      hash.combine(value == 0 ? 0 : value.bitPattern)
    case .string(let text):
      hash.combine(UInt64(5))
      text.withBytes { hash.combine(bytes: UnsafeRawBufferPointer($0)) }
    case .array(let items):
      hash.combine(UInt64(items.count) << 8 | 6)
      items.reduceMeasures(
        (), needsDigest: true, known: { hash.combine(UInt64($1.digest) << 8 | 7) }, unknown: { $1.digest(into: &hash) })
    case .object(let object): hash.combine(UInt64(object.digest) << 8 | 7)
    }
  }
}

extension [StateValue] {
  /// Combines the items in order, through their measures where they have one.
  ///
  /// Reading only a measure avoids retaining the item, which would take ten times as long.
  @inline(__always)
  func reduceMeasures<Result>(
    _ initial: Result, needsDigest: Bool = false, known: (Result, ValueMeasure) -> Result,
    unknown: (Result, StateValue) -> Result
  ) -> Result {
    withUnsafeBufferPointer { items in
      var result = initial
      var index = 0
      while index < items.count {
        let measure = if case .object(let object) = items[index] { object.measure } else { ValueMeasure.unknown }
        result = measure.isKnown(withDigest: needsDigest) ? known(result, measure) : unknown(result, items[index])
        index += 1
      }
      return result
    }
  }

  /// Like ``reduceMeasures``, it retains no item that has a measure.
  fileprivate func firstLackingMeasure(orDigest needsDigest: Bool, from start: Int) -> Int? {
    withUnsafeBufferPointer { items in
      var index = start
      while index < items.count {
        let measure = if case .object(let object) = items[index] { object.measure } else { ValueMeasure.unknown }
        if !measure.isKnown(withDigest: needsDigest), items[index].lacksMeasure(orDigest: needsDigest) { return index }
        index += 1
      }
      return nil
    }
  }

  /// The first index from `start` on at which two lists differ, or else the count of the shorter one.
  func firstDifference(from other: [StateValue], startingAt start: Int = 0) -> Int {
    let end = Swift.min(count, other.count)
    return withUnsafeBytes { own in
      other.withUnsafeBytes { others in
        var index = start
        while index < end {
          // Versions of a list share most items, which then have equal bytes.
          let bytes =
            index * MemoryLayout<StateValue>.stride..<index * MemoryLayout<StateValue>.stride
            + MemoryLayout<StateValue>.size
          let isShared = compareBytes(.init(rebasing: own[bytes]), .init(rebasing: others[bytes])) == 0
          guard isShared || self[index] == other[index] else { break }
          index += 1
        }
        return index
      }
    }
  }
}

extension StateObject {
  /// From this many fields, a changed object keeps its size and depth, and drops its digest.
  static let wideCount = 64

  /// Replaces, adds or (for nil) removes a field. A wide object's measure follows without a pass over the others.
  ///
  /// The value's numbers must be finite.
  mutating func setKeepingMeasure(_ name: UTF8String, to value: StateValue?) {
    let before = measure
    guard before.isKnown, count >= StateObject.wideCount else { return set(name, to: value) }
    let old = self[name]
    var new = value
    new?.measure(restoresDigests: false)
    set(name, to: new)
    // Without its deepest field, only a pass finds the object's depth.
    guard (new?.depth ?? 0) >= (old?.depth ?? 0) || (old?.depth ?? 0) + 1 < before.depth else { return }
    // A field also has its name, a colon and a comma.
    func size(_ value: StateValue?) -> Int { value.map { JSONEscape.quotedSize(name) + 2 + $0.encodedSize } ?? 0 }
    measure = ValueMeasure(
      size: before.size - size(old) + size(new), depth: max(before.depth, (new?.depth ?? 0) + 1), digest: 0)
  }

  /// The numbers of fields at the start and at the end that two versions share, without comparing any string.
  func sharedEnds(with other: StateObject) -> (leading: Int, trailing: Int) {
    let limit = Swift.min(count, other.count)
    let layout = (stride: MemoryLayout<Field>.stride, size: MemoryLayout<Field>.size)
    return fields.withUnsafeBytes { own in
      other.fields.withUnsafeBytes { others in
        // A field that was copied has equal bytes.
        func isShared(_ index: Int, _ otherIndex: Int) -> Bool {
          compareBytes(
            .init(rebasing: own[(index * layout.stride)...].prefix(layout.size)),
            .init(rebasing: others[(otherIndex * layout.stride)...].prefix(layout.size))) == 0
        }
        var leading = 0
        var trailing = 0
        while leading < limit, isShared(leading, leading) { leading += 1 }
        while leading + trailing < limit, isShared(count - 1 - trailing, other.count - 1 - trailing) { trailing += 1 }
        return (leading, trailing)
      }
    }
  }

  fileprivate var digest: UInt32 {
    if measure.digest != 0 { return measure.digest }
    var hash = StableHash()
    for field in fields {
      field.name.withBytes { hash.combine(bytes: UnsafeRawBufferPointer($0)) }
      field.value.digest(into: &hash)
    }
    return UInt32(truncatingIfNeeded: hash.finalize())
  }
}
