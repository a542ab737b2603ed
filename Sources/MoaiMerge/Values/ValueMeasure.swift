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
    switch exchange(&self, with: .null) {
    case .object(var object):
      for index in object.fields.indices where object.fields[index].value.lacksMeasure {
        object.fields[index].value.measure()
      }
      let whole = StateValue.object(object)
      object.measure = ValueMeasure(size: whole.encodedSize, depth: whole.depth, digest: object.digest)
      self = .object(object)
    case .array(var items):
      for index in items.indices where items[index].lacksMeasure { items[index].measure() }
      self = .array(items)
    case let other: self = other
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
      for item in items { item.digest(into: &hash) }
    case .object(let object): hash.combine(UInt64(object.digest) << 8 | 7)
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
