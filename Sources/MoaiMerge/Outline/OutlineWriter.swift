/// Writes the nodes of an ``OutlineMerge`` as text, with their merged lines, blank lines and step numbers.
struct OutlineWriter {
  private var merge: OutlineMerge
  private let reader: OutlineReader
  private var draft = Draft()
  /// The text since the last conflict.
  private var text: [UInt8] = []
  /// The last part that was written, and the index after its lines in each version.
  private var previous: (kind: Outline.Part.Kind, depth: Int, ends: Sides<Int?>)?
  /// For each conflict of the merge that has been written, its number in the draft.
  private var conflictNumbers: [Int: Int] = [:]
  private var usualGaps: [Joint: ArraySlice<Int>]?

  /// How one part follows another. Authors put the same blank lines at equal joints.
  private struct Joint: Hashable {
    let before: Outline.Part.Kind
    let after: Outline.Part.Kind
    let isDeeper: Bool
  }

  private var outlines: Sides<Outline> { merge.outlines }

  /// Nil if the changes are entangled.
  static func draft(of outlines: Sides<Outline>, reader: OutlineReader, words: OutlineWords, options: TextOptions)
    -> Draft?
  {
    guard let merge = try? OutlineMerge(outlines, words: words, options: options) else { return nil }
    var writer = OutlineWriter(merge: merge, reader: reader)
    return try? writer.write()
  }

  private mutating func write() throws(OutlineMerge.Entangled) -> Draft {
    try writeChildren(of: 0, depth: 0)
    // A conflict inside a removed part has no place.
    guard conflictNumbers.count == merge.conflicts.count else { throw .init() }
    reader.table.append(outlines.map { gap(before: $0.lines.count, in: $0) }.changed, to: &text)
    draft.add(text)
    draft.duplicates += merge.duplicates.map(outlines.stored.lineRange)
    return draft
  }

  private mutating func writeChildren(of node: Int, depth: Int) throws(OutlineMerge.Entangled) {
    let children = try merge.children(of: node)
    let numbers = stepNumbers(of: children, below: node)
    for child in children {
      if let dispute = merge.disputes[child] {
        write(child, in: dispute, number: numbers[child], depth: depth)
        continue
      }
      let part = merge.part(of: child)
      if part.hasLine || part.isBlock { writeLines(of: child, number: numbers[child], depth: depth) }
      let hasChildren = outlines.map(with: merge.parts(of: child)) { $1.map($0.hasChildren) ?? false }
      if !part.isBlock, hasChildren.stored || hasChildren.written { try writeChildren(of: child, depth: depth + 1) }
    }
  }

  // MARK: Lines

  private mutating func writeLines(of node: Int, number: Int?, depth: Int) {
    let parts = merge.parts(of: node)
    let ranges = outlines.map(with: parts) { outline, part in
      part.map { outline.parts[$0].isBlock ? outline.lineRange(of: $0) : outline.lineRange(of: $0).prefix(1) }
    }
    let kind = merge.part(of: node).kind
    reader.table.append(gap(before: ranges, of: kind, depth: depth), to: &text)
    previous = (kind, depth, ranges.map { $0?.upperBound })
    let lines = outlines.map(with: ranges) { outline, range in range.map { outline.lines[$0] } }
    guard let all = lines.compactMap(\.self), let starts = ranges.compactMap({ $0?.lowerBound }),
      all.base != all.stored || all.base != all.written
    else { return text += bytes(of: lines.stored ?? lines.written ?? [], number: number) }
    let numbers = outlines.map(with: parts) { outline, part in part.flatMap { outline.parts[$0].number } }
    let texts = all.map(with: numbers) { bytes(of: $0, number: $1 == nil ? nil : number ?? numbers.changed) }
    guard texts.base != texts.stored, texts.base != texts.written else { return text += texts.changed }
    draft.add(exchange(&text, with: []))
    let inner = LineMerge(texts.map(reader.table.lines), in: reader.table, options: merge.options)
    draft.append(inner.draft(), at: starts)
  }

  private func bytes(of lines: ArraySlice<Int>, number: Int?) -> [UInt8] {
    guard let number, let first = lines.first else { return reader.table.bytes(of: lines) }
    return reader.renumbering(first, as: number) + reader.table.bytes(of: lines.dropFirst())
  }

  /// Writes a part as its side has it, as one place of a conflict.
  private mutating func write(_ node: Int, in dispute: OutlineMerge.Dispute, number: Int?, depth: Int) {
    guard let part = merge.parts(of: node)[dispute.side] else { return }
    let outline = outlines[dispute.side]
    let range = outline.lineRange(of: part)
    var choice = Sides<[UInt8]>(repeating: [])
    choice[dispute.side] =
      reader.table.bytes(of: gap(before: range.lowerBound, in: outline))
      + bytes(of: outline.lines[range], number: number)
    if conflictNumbers[dispute.conflict] == nil {
      let conflict = merge.conflicts[dispute.conflict]
      let old = conflict.base.map(outlines.base.lineRange)
      choice.base = reader.table.bytes(of: old.flatMap { outlines.base.lines[$0] })
      draft.disputed.base += old
      conflictNumbers[dispute.conflict] = draft.conflicts.count
      let place = previous?.ends.stored ?? 0
      draft.conflicts.append(
        .init(reason: conflict.reason, storedLines: dispute.side == .stored ? range : place..<place))
    }
    draft.disputed[dispute.side].append(range)
    draft.add(exchange(&text, with: []))
    draft.add(choice, to: conflictNumbers[dispute.conflict] ?? 0)
    previous = previous ?? (outline.parts[part].kind, depth, Sides(repeating: nil))
    previous?.ends[dispute.side] = range.upperBound
  }

  // MARK: Blank lines

  private func gap(before line: Int, in outline: Outline) -> ArraySlice<Int> {
    var start = line
    while start > 0, reader.isBlank(outline.lines[start - 1]) { start -= 1 }
    return outline.lines[start..<line]
  }

  /// The blank lines before a part: those of the versions in which it has the same predecessor, or else the usual ones.
  private mutating func gap(before ranges: Sides<Range<Int>?>, of kind: Outline.Part.Kind, depth: Int) -> ArraySlice<
    Int
  > {
    let own = outlines.map(with: ranges) { outline, range in range.map { gap(before: $0.lowerBound, in: outline) } }
    let adjacent = own.map(with: previous?.ends ?? Sides(repeating: 0)) { $0?.startIndex == $1 ? $0 : nil }
    if let all = adjacent.compactMap(\.self) { return all.changed }
    if let known = adjacent.stored ?? adjacent.written { return known }
    guard let previous else { return [] }
    let found = own.stored ?? own.written ?? []
    let joint = Joint(before: previous.kind, after: kind, isDeeper: depth > previous.depth)
    // A part that followed a sibling, or its parent, and still does, keeps its own blank lines.
    if joint.before != .heading, kind == .heading || !found.isEmpty && !joint.isDeeper && kind != .item { return found }
    if let usual = usualGap(at: joint) { return usual }
    if kind == .item, previous.kind == .item { return [] }
    guard found.isEmpty, kind == .paragraph || previous.kind == .paragraph || previous.kind == .heading else {
      return found
    }
    return outlines.stored.lines.first(where: reader.isBlank).map { [$0] } ?? []
  }

  private mutating func usualGap(at joint: Joint) -> ArraySlice<Int>? {
    if let usualGaps { return usualGaps[joint] }
    var gaps: [Joint: ArraySlice<Int>] = [:]
    for outline in outlines.all {
      var depths = [Int](repeating: -1, count: outline.parts.count)
      var last: Int?
      for index in outline.parts.indices.dropFirst() {
        let part = outline.parts[index]
        depths[index] = depths[part.parent] + 1
        guard part.hasLine || part.isBlock, !outline.parts[part.parent].isBlock else { continue }
        if let last {
          let joint = Joint(before: outline.parts[last].kind, after: part.kind, isDeeper: depths[index] > depths[last])
          let gap = gap(before: part.line, in: outline)
          if gaps[joint]?.count ?? .max > gap.count { gaps[joint] = gap }
        }
        last = index
      }
    }
    usualGaps = gaps
    return gaps[joint]
  }

  // MARK: Step numbers

  /// The numbers of the steps among some children. Empty unless every version numbers its steps in sequence.
  private func stepNumbers(of children: [Int], below node: Int) -> [Int: Int] {
    guard children.contains(where: { merge.part(of: $0).number != nil }) else { return [:] }
    // For each step, the number at which its list starts, unless that list continues an earlier one.
    var starts: [Int: Int] = [:]
    for side in MergeConflict.Side.allCases {
      guard let parent = merge.parts(of: node)[side] else { continue }
      var last: Int?
      var start: Int?
      var followsStep = false
      for child in outlines[side].children(of: parent) {
        defer { followsStep = outlines[side].parts[child].number != nil }
        guard let number = outlines[side].parts[child].number else { continue }
        if followsStep, last != number - 1 { return [:] }
        if !followsStep { start = last == number - 1 ? nil : number }
        for step in [merge.node(of: child, in: side), merge.newNode(child, side)] {
          starts[step] = starts[step] ?? start
        }
        last = number
      }
    }
    var numbers: [Int: Int] = [:]
    var last = 0
    var followsStep = false
    for child in children {
      let isStep = merge.part(of: child).number != nil
      if isStep {
        last = followsStep ? last + 1 : starts[child] ?? last + 1
        numbers[child] = last
      }
      followsStep = isStep
    }
    return numbers
  }
}
