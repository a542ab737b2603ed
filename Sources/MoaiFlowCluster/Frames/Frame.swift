import MoaiCRDT
import MoaiFlow

/// A place between two frames of a log.
struct FramePlace: Sendable, Hashable {
  /// Of the last frame before it.
  var sequence: UInt64 = 0
  /// Of the last entry before it.
  var revision: Revision = 0
}

/// Some entries in one blob, so that they cost one flush of the engine, and nobody can come between them.
///
/// No frame can know its first revision, because others may be faster. It says how far its writer had read, and readers compare.
struct Frame: Sendable, Hashable {
  struct Entry: Sendable, Hashable {
    var payload: [UInt8]
    /// Nil: the time at which the engine stored the frame.
    var time: Int64?
    /// Whether it is not what was written.
    var isDamaged = false
  }

  /// The count of its writer's frames, from 1.
  var number: UInt64
  var known: FramePlace
  var entries: [Entry]

  private static let version: UInt8 = 1
  /// What a frame takes beside its payloads, and beside 24 bytes for each entry.
  static let overhead = 64

  /// `[version, number, known, entries: (bytes, hash, time?)…, hash of all that]`, then the payloads.
  var bytes: [UInt8] {
    var head = ByteWriter(reservingCapacity: Frame.overhead + entries.reduce(0) { $0 + 24 + $1.payload.count })
    head.byte(Frame.version)
    head.varint(number)
    head.varint(known.sequence)
    head.signed(known.revision)
    head.count(entries.count)
    for entry in entries {
      head.count(entry.payload.count)
      head.fixed64(Frame.hash(entry.payload))
      head.bool(entry.time != nil)
      if let time = entry.time { head.signed(time) }
    }
    head.fixed64(Frame.hash(head.bytes))
    for entry in entries { head.raw(entry.payload) }
    return head.bytes
  }

  init(number: UInt64, known: FramePlace, entries: [Entry]) {
    self.number = number
    self.known = known
    self.entries = entries
  }

  /// - Throws: if not even the number of its entries is certain.
  init(_ bytes: [UInt8]) throws(DecodingFailure) {
    var reader = ByteReader(bytes)
    let version = try reader.byte("version")
    guard version == Frame.version else { throw reader.failure(.unknownVersion(UInt64(version)), "version") }
    number = try reader.varint("number")
    known = FramePlace(sequence: try reader.varint("known sequence"), revision: try reader.signed("known revision"))
    let count = try reader.count("entries", bytesPerElement: 10)
    var heads: [(size: Int, hash: UInt64, time: Int64?)] = []
    heads.reserveCapacity(count)
    for _ in 0..<count {
      let size = try reader.varint("bytes")
      let hash = try reader.fixed64("hash")
      let time = try reader.bool("has a time") ? try reader.signed("time") : nil
      guard size <= UInt64(reader.remaining) else { throw reader.failure(.truncated, "payload") }
      heads.append((Int(size), hash, time))
    }
    let end = reader.offset
    guard try reader.fixed64("hash of the head") == Frame.hash(Array(bytes[..<end])) else {
      throw reader.failure(.malformed("the frame header does not match its checksum"), "hash of the head")
    }
    var start = reader.offset
    entries = []
    entries.reserveCapacity(count)
    for head in heads {
      // What was cut off at the end is missing from the last payloads.
      let payload = Array(bytes[min(start, bytes.count)..<min(start + head.size, bytes.count)])
      start += head.size
      entries.append(Entry(payload: payload, time: head.time, isDamaged: Frame.hash(payload) != head.hash))
    }
  }

  private static func hash(_ bytes: [UInt8]) -> UInt64 {
    var hash = StableHash()
    hash.combine(bytes: bytes)
    return hash.finalize()
  }
}
