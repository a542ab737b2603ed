import MoaiCRDT

/// The size of a swarm's current data, in bytes.
package struct SwarmSize: Sendable, Equatable {
  /// The memory for each stored byte in a list of small numbers or of pairs.
  static let worstRatio = 24

  /// What a quota counts.
  package let data: Int
  /// What the data takes in memory. Nil if it was never measured.
  package let memory: Int?

  package init(data: Int, memory: Int?) { (self.data, self.memory) = (data, memory) }

  /// The memory for a part of the data, if that part has the shape of the whole.
  func memory(ofData bytes: Int) -> Int {
    guard let memory, data > 0 else { return bytes * Self.worstRatio }
    return Int(Double(bytes) * min(max(Double(memory) / Double(data), 1), Double(Self.worstRatio)))
  }
}

extension StateValue {
  /// The bytes that the value has allocated, beside its own. O(parts)
  var heapBytes: Int {
    switch self {
    case .null, .bool, .int, .double: 0
    case .string(let text): text.heapBytes
    case .array(let values): values.reduce(values.storageBytes) { $0 + $1.heapBytes }
    case .object(let object):
      object.fields.reduce(object.fields.storageBytes) { $0 + $1.name.heapBytes + $1.value.heapBytes }
    }
  }
}

/// The header of a Swift string's or array's storage, and that of `malloc`.
private let allocationOverhead = 48

extension UTF8String {
  /// Up to 15 bytes are stored inline.
  fileprivate var heapBytes: Int { count < 16 ? 0 : count + allocationOverhead }
}

extension Array {
  fileprivate var storageBytes: Int { isEmpty ? 0 : capacity * MemoryLayout<Element>.stride + allocationOverhead }
}

extension KeyRecord {
  /// The bytes that the record has allocated, beside its own. O(parts)
  var heapBytes: Int {
    func bytes(of writes: Writes) -> Int { writes.reduce(0) { $0 + $1.value.value.heapBytes } }
    let earlier = recent.changes.reduce(recent.changes.storageBytes) { $0 + ($1.before?.heapBytes ?? 0) }
    switch contents {
    case .counter, .deleted: return earlier
    case .register(let writes): return earlier + bytes(of: writes)
    case .parts(let parts):
      // A dictionary fills three quarters of its slots at most.
      let table = parts.capacity * (MemoryLayout<Part>.stride + MemoryLayout<Writes>.stride) / 3 * 4
      return parts.reduce(earlier + table) { total, part in
        let name = if case .field(let name) = part.key { name.heapBytes } else { 0 }
        return total + name + bytes(of: part.value)
      }
    }
  }
}
