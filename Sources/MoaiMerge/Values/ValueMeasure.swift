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
  var digest: UInt32 { UInt32(truncatingIfNeeded: bits) }
}

extension StateValue {
  /// Stores the measure of each object that has none. The value stays equal. Its numbers must be finite.
  package mutating func measure() {
    guard lacksMeasure else { return }
    // Clearing `self` leaves one reference to the container, so that it changes in place.
    if var object = objectValue {
      self = .null
      for index in object.fields.indices where object.fields[index].value.lacksMeasure {
        object.fields[index].value.measure()
      }
      let whole = StateValue.object(object)
      object.measure = ValueMeasure(size: whole.encodedSize, depth: whole.depth, digest: object.digest)
      self = .object(object)
    } else if var items = arrayValue {
      self = .null
      for index in items.indices where items[index].lacksMeasure { items[index].measure() }
      self = .array(items)
    }
  }

  private var lacksMeasure: Bool {
    switch self {
    case .object(let object): !object.measure.isKnown
    case .array(let items): items.contains(where: \.lacksMeasure)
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
        (), known: { hash.combine(UInt64($1.digest) << 8 | 7) }, unknown: { $1.digest(into: &hash) })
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
    _ initial: Result, known: (Result, ValueMeasure) -> Result, unknown: (Result, StateValue) -> Result
  ) -> Result {
    withUnsafeBufferPointer { items in
      var result = initial
      var index = 0
      while index < items.count {
        let measure = if case .object(let object) = items[index] { object.measure } else { ValueMeasure.unknown }
        result = measure.isKnown ? known(result, measure) : unknown(result, items[index])
        index += 1
      }
      return result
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
  fileprivate var digest: UInt32 {
    if measure.isKnown { return measure.digest }
    var hash = StableHash()
    for field in fields {
      field.name.withBytes { hash.combine(bytes: UnsafeRawBufferPointer($0)) }
      field.value.digest(into: &hash)
    }
    return UInt32(truncatingIfNeeded: hash.finalize())
  }
}
