import MoaiFlowTesting
import Testing

@testable import MoaiFlowSQLite

/// The pages follow section 1.6 of SQLite's "Database File Format".
@Suite struct PageScrubberTests {
  private func gap(type: UInt8, cells: Int, content: Int, size: Int = 4_096) -> Range<Int>? {
    var page = [UInt8](repeating: 0xAA, count: size)
    page[0] = type
    page[3...6] = ArraySlice([cells >> 8, cells, content >> 8, content].map { UInt8(truncatingIfNeeded: $0) })
    return page.withUnsafeBytes(PageScrubber.unallocatedSpace)
  }

  @Test(arguments: [(2, 12), (5, 12), (10, 8), (13, 8)] as [(UInt8, Int)])
  func theGapLiesBetweenThePointersAndTheCells(type: UInt8, header: Int) {
    #expect(gap(type: type, cells: 300, content: 4_000) == header + 600..<4_000)
    #expect(gap(type: type, cells: 0, content: 4_096) == header..<4_096)
    #expect(gap(type: type, cells: 0, content: 65_536, size: 65_536) == header..<65_536)
    #expect(gap(type: type, cells: 300, content: header + 600) == nil)
  }

  @Test func overflowAndFreelistPagesHaveNoGap() {
    for type in UInt8.min...UInt8.max where ![2, 5, 10, 13].contains(type) {
      #expect(gap(type: type, cells: 1, content: 4_000) == nil)
    }
  }

  @Test func aDamagedHeaderGivesNoGap() {
    #expect(gap(type: 13, cells: 1, content: 4_097) == nil)
    #expect(gap(type: 13, cells: 1, content: 0) == nil)
    #expect(gap(type: 13, cells: 65_535, content: 4_000) == nil)
    #expect(gap(type: 13, cells: 1, content: 100, size: 511) == nil)
  }

  @Test func noGapLeavesItsPageOrCoversItsHeader() {
    var random = SplitMix64(seed: 1)
    let gaps = (0..<5_000).compactMap { _ in
      gap(
        type: .random(in: 0...15, using: &random), cells: .random(in: 0...600, using: &random),
        content: .random(in: 0...1_200, using: &random), size: 1_024)
    }
    #expect(gaps.count > 100 && gaps.allSatisfy { $0.lowerBound >= 8 && $0.upperBound <= 1_024 && !$0.isEmpty })
  }
}
