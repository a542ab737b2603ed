import MoaiCRDT

/// Hashes of some lines or items of one version, which find its ranges in a later version.
package struct Landmarks: Sendable, Hashable {
  private struct Mark: Sendable, Hashable {
    let index: Int
    let hash: UInt64
  }

  /// The distances of the marks from each end of a range.
  private static let distances = [0, 1, 2, 3, 8, 32, 256]

  /// The number of units in the version.
  private let count: Int
  /// In ascending order.
  private let marks: [Mark]

  init(around ranges: [Range<Int>], in units: [StateValue]) {
    let ends = ranges.flatMap { [$0.lowerBound, $0.upperBound] }
    let wanted = Set(ends.flatMap { end in Self.distances.flatMap { [end + $0, end - 1 - $0] } })
    count = units.count
    marks = Self.uniquePlaces(in: units).filter { wanted.contains($0.value) }.map { Mark(index: $1, hash: $0) }
      .sorted { $0.index < $1.index }
  }

  /// The places of ascending ranges in a later version. They do not overlap.
  ///
  /// If an end is uncertain, its range shrinks, possibly to nothing, so that it takes no neighbouring unit.
  func locate(_ ranges: [Range<Int>], in units: [StateValue]) -> [Range<Int>] {
    let places = Self.uniquePlaces(in: units)
    let found = marks.compactMap { mark in places[mark.hash].map { (old: mark.index, new: $0) } }
    var known = [(old: -1, new: -1)]
    known += found.map(\.new).longestAscendingRun().map { found[$0] }
    known.append((old: count, new: units.count))
    var next = 1
    func locate(_ end: Int, isStart: Bool) -> Int {
      while next < known.count - 1, known[next].old < end { next += 1 }
      let before = known[next - 1]
      let after = known[next]
      if after.old - before.old == after.new - before.new { return before.new + end - before.old }
      if isStart { return before.old == end - 1 ? before.new + 1 : after.new }
      return after.old == end ? after.new : before.new + 1
    }
    var done = 0
    return ranges.map { range in
      let start = locate(range.lowerBound, isStart: true)
      let end = min(max(done, locate(range.upperBound, isStart: false)), units.count)
      defer { done = end }
      return min(max(done, start), end)..<end
    }
  }

  private static func uniquePlaces(in units: [StateValue]) -> [UInt64: Int] {
    let places = units.enumerated().map { index, unit -> (UInt64, Int?) in
      var writer = ByteWriter()
      unit.encode(into: &writer)
      var hash = StableHash()
      hash.combine(bytes: writer.bytes)
      return (hash.finalize(), index)
    }
    return Dictionary(places) { _, _ in nil }.compactMapValues { $0 }
  }

  func encode(into writer: inout ByteWriter) {
    writer.count(count)
    writer.list(marks) { mark, writer in
      writer.count(mark.index)
      writer.fixed64(mark.hash)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    count = try reader.unitCount()
    marks = try reader.list("excerpt.landmarks") { reader throws(DecodingFailure) in
      Mark(index: try reader.unitCount(), hash: try reader.fixed64("landmark.hash"))
    }
  }
}

extension ByteReader {
  mutating func unitCount() throws(DecodingFailure) -> Int {
    try count("excerpt.index", bytesPerElement: 0, limit: Int(Int32.max))
  }
}
