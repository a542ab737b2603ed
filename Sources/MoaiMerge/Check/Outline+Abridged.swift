import MoaiCRDT

extension Outline {
  /// The lines that cannot affect the check of some changes, in ascending order.
  ///
  /// These are whole parts that no change touches, and that are not next to a touched part. Without them, checking a
  /// small edit of a long text costs little more than reading the text once.
  ///
  /// - Parameter changes: the changed lines, in ascending order. An empty range is an insertion.
  func lines(unrelatedTo changes: [Range<Int>]) -> [Range<Int>] {
    var unrelated: [Range<Int>] = []
    func end(of part: Int) -> Int { parts[part].end < parts.count ? parts[parts[part].end].line : lines.count }
    func isTouched(_ part: Int) -> Bool {
      let next = changes.partitioningIndex { $0.upperBound >= parts[part].line }
      return next < changes.count && changes[next].lowerBound <= end(of: part)
    }
    func abridge(below parent: Int) {
      let siblings = Array(children(of: parent))
      let touched = siblings.map(isTouched)
      // Other siblings show whether a name identifies a part, whether a first cell is a name, and how steps count.
      var nameCounts: [Digest: Int] = [:]
      for index in siblings.indices where touched[index] { nameCounts[parts[siblings[index]].name] = 0 }
      for sibling in siblings { nameCounts[parts[sibling].name]? += 1 }
      for (index, sibling) in siblings.enumerated() {
        let part = parts[sibling]
        let isNear = touched[max(0, index - 1)...min(index + 1, touched.count - 1)].contains(true)
        if touched[index], part.kind != .record, !part.isBlock, nameCounts[part.name] == 1 {
          abridge(below: sibling)
        } else if !isNear, index > 0, part.number == nil, part.kind != .row, nameCounts[part.name] == nil {
          let start = unrelated.last?.upperBound == part.line ? unrelated.removeLast().lowerBound : part.line
          unrelated.append(start..<end(of: sibling))
        }
      }
    }
    abridge(below: 0)
    return unrelated
  }
}
