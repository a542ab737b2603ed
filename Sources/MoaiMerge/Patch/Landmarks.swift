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

  /// The places of ascending ranges in a later version, or nil if one of them is uncertain.
  ///
  /// An end is certain if a mark touches it. For a range with units, it is enough that the marks around the end have
  /// kept their distance, because a merge compares those units. Nothing would check the place of an insertion.
  func locate(_ ranges: [Range<Int>], in units: [StateValue]) -> [Range<Int>]? {
    let places = Self.uniquePlaces(in: units)
    let found = marks.compactMap { mark in places[mark.hash].map { (old: mark.index, new: $0) } }
    var known = [(old: -1, new: -1)]
    known += found.map(\.new).longestAscendingRun().map { found[$0] }
    known.append((old: count, new: units.count))
    var next = 1
    func locate(_ end: Int, of range: Range<Int>, isStart: Bool) -> Int? {
      while next < known.count - 1, known[next].old < end { next += 1 }
      let before = known[next - 1]
      let after = known[next]
      if !range.isEmpty, after.old - before.old == after.new - before.new { return before.new + end - before.old }
      let fromBefore = before.old == end - 1 ? before.new + 1 : nil
      let fromAfter = after.old == end ? after.new : nil
      return isStart ? fromBefore ?? fromAfter : fromAfter ?? fromBefore
    }
    var located: [Range<Int>] = []
    for range in ranges {
      guard let start = locate(range.lowerBound, of: range, isStart: true),
        let end = locate(range.upperBound, of: range, isStart: false),
        located.last?.upperBound ?? 0 <= start, start <= end, end <= units.count
      else { return nil }
      located.append(start..<end)
    }
    return located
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
