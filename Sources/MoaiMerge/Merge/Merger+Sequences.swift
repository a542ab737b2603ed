import MoaiCRDT

// The merge of lists without IDs, and of the lines of a text. A line is a string value here.
extension Merger {
  enum SequenceKind {
    case items, lines

    func span(_ range: Range<Int>) -> StoredPosition.Span { self == .items ? .items(range) : .lines(range) }

    /// The elements as a conflict shows them.
    func value(of elements: ArraySlice<StateValue>) -> StateValue {
      self == .items ? .array(Array(elements)) : .string(UTF8String(joining: elements.lazy.compactMap(\.text)))
    }

    /// Whether an element says enough to be recognized elsewhere.
    func isDistinctive(_ element: StateValue) -> Bool { self == .items || element.text?.hasWord == true }
  }

  mutating func mergeSequences(_ sides: Sides<[StateValue]>, of kind: SequenceKind) -> [StateValue] {
    var stored = hunks(from: sides.base, to: sides.stored, of: kind)
    var written = hunks(from: sides.base, to: sides.written, of: kind)
    if kind == .items, sides.stored.count == sides.base.count, sides.written.count == sides.base.count {
      stored = withoutDoubtfulShifts(stored, from: sides.base, to: sides.stored)
      written = withoutDoubtfulShifts(written, from: sides.base, to: sides.written)
    }
    let regions = MergeRegion.regions(
      of: sides, stored: stored, written: written, kind: kind, removalKeepsAdditions: isRewind)
    var result: [StateValue] = []
    var done = 0
    for (index, region) in regions.enumerated() {
      result += sides.base[done..<region.ranges.base.lowerBound]
      done = region.ranges.base.upperBound
      let parts = region.parts(of: sides)
      guard let editor = region.onlyEditor else {
        result += mergeOverlap(parts, in: region, of: kind)
        continue
      }
      var own = editor == .stored ? parts.stored : parts.written
      // A diff cannot tell where an edit ends and an insertion begins, so the other side's edit may contain this one.
      if region.ranges.base.isEmpty, sameChange != .refuse, !countsRepeats {
        for neighbour in regions[max(0, index - 1)...min(index + 1, regions.count - 1)]
        where neighbour.onlyEditor == editor.other && neighbour.touches(region) {
          let theirs = neighbour.parts(of: sides)
          let added = editor == .stored ? theirs.written : theirs.stored
          guard added.count > theirs.base.count else { continue }
          let count = Merger.repeatedPrefix(of: own, in: added, kind)
          if count > 0 {
            noteDuplicate(at: kind.span(editor == .stored ? region.ranges.stored : neighbour.ranges.stored))
          }
          own = own.dropFirst(count)
        }
      }
      result += own
    }
    return result + sides.base[done...]
  }

  private mutating func hunks(from base: [StateValue], to side: [StateValue], of kind: SequenceKind) -> [Hunk] {
    let hunks = diff.hunks(from: base, to: side)
    return kind == .lines ? hunks.flatMap { pairingLines(of: $0, base, side) } : hunks
  }

  /// Reads a change position by position if its diff may rest on a coincidence.
  ///
  /// A diff reads `[1, 0]` to `[2, 1]` as an insertion and a removal, although two counters may have grown. The other
  /// side's change of the 1 would then land on the wrong counter.
  private func withoutDoubtfulShifts(_ hunks: [Hunk], from base: [StateValue], to side: [StateValue]) -> [Hunk] {
    let shifted = zip(hunks, hunks.dropFirst()).filter { $0.0.old.upperBound != $0.0.new.upperBound }
      .flatMap { base[$0.old.upperBound..<$1.old.lowerBound] }
    guard !shifted.isEmpty else { return hunks }
    let counts = Dictionary((base + side).lazy.map { ($0, 1) }, uniquingKeysWith: +)
    let isRecognized = shifted.contains { item in
      counts[item] == 2 && (item.text != nil || item.objectValue != nil || item.arrayValue != nil)
    }
    guard sameChange == .refuse || !isRecognized else { return hunks }
    var inPlace: [Hunk] = []
    for index in base.indices where base[index] != side[index] {
      let start = inPlace.last?.old.upperBound == index ? inPlace.removeLast().old.lowerBound : index
      inPlace.append(Hunk(old: start..<index + 1, new: start..<index + 1))
    }
    return inPlace
  }

  /// Merges a region that both sides changed.
  private mutating func mergeOverlap(
    _ parts: Sides<ArraySlice<StateValue>>, in region: MergeRegion, of kind: SequenceKind
  ) -> ArraySlice<StateValue> {
    let span = kind.span(region.ranges.stored)
    func refuse(_ reason: MergeConflict.Reason) -> ArraySlice<StateValue> {
      let values = parts.map(kind.value)
      return conflict(reason, values.base, values.stored, values.written, at: span) == .stored
        ? parts.stored : parts.written
    }
    let isAligned = parts.base.count == parts.stored.count && parts.base.count == parts.written.count
    if countsRepeats, parts.base.isEmpty, region.obstacle == nil { return parts.stored + parts.written }
    if parts.stored == parts.written {
      let isNumber = isAligned && zip(parts.base, parts.stored).contains { $0.changesNumber(to: $1) }
      if refusesSameChange(of: kind) || isNumber && sameChange == .standard { return refuse(.sameChange) }
      noteDuplicate(at: span, isNumber: isNumber)
      return parts.stored
    }
    if let obstacle = region.obstacle { return refuse(obstacle) }
    if parts.base.isEmpty {
      let count = Merger.repeatedPrefix(of: parts.written, in: parts.stored, kind)
      let isContained = Merger.repeatedPrefix(of: parts.stored, in: parts.written, kind) == parts.stored.count
      guard count > 0 || isContained else { return parts.stored + parts.written }
      if sameChange == .refuse { return refuse(.sameChange) }
      noteDuplicate(at: span)
      return isContained ? parts.written : parts.stored + parts.written.dropFirst(count)
    }
    if region.onlyRemoves, !refusesSameChange(of: kind) {
      noteDuplicate(at: span)
      return []
    }
    if isAligned, let merged = mergeInPlace(parts, of: kind, at: span) { return merged[...] }
    return refuse(parts.stored.isEmpty || parts.written.isEmpty ? .removed : .changed)
  }

  private func refusesSameChange(of kind: SequenceKind) -> Bool {
    sameChange == .refuse || countsRepeats && kind == .items
  }

  /// Merges equally long runs position by position. Returns nil if that conflicts.
  private mutating func mergeInPlace(
    _ parts: Sides<ArraySlice<StateValue>>, of kind: SequenceKind, at span: StoredPosition.Span
  ) -> [StateValue]? {
    var merged: [StateValue] = []
    var hasDuplicate = false
    for (base, (stored, written)) in zip(parts.base, zip(parts.stored, parts.written)) {
      if base == written || base == stored {
        merged.append(base == written ? stored : written)
      } else if stored == written, !refusesSameChange(of: kind), !base.changesNumber(to: stored) {
        merged.append(stored)
        hasDuplicate = true
      } else if kind == .lines, let base = base.text, let stored = stored.text, let written = written.text,
        let line = mergeWords(Sides(base: base, stored: stored, written: written))
      {
        merged.append(.string(line))
      } else {
        return nil
      }
    }
    if hasDuplicate { noteDuplicate(at: span) }
    return merged
  }

  /// The number of elements at the start of an insertion that the other side inserted too, in the same order.
  ///
  /// Models often write twice from one base, so their second write repeats the first. Two texts that merely begin
  /// alike, with a blank line or with the opening of a code block, repeat nothing.
  private static func repeatedPrefix(
    of insertion: ArraySlice<StateValue>, in other: ArraySlice<StateValue>, _ kind: SequenceKind
  ) -> Int {
    var rest = other
    var matched = 0
    var count = 0
    var isInCodeBlock = false
    for element in insertion {
      guard let index = rest.firstIndex(of: element) else { break }
      rest = rest[(index + 1)...]
      matched += 1
      let isFence = kind == .lines && element.text?.isCodeFence == true
      if isFence { isInCodeBlock.toggle() }
      if !isInCodeBlock, isFence || kind.isDistinctive(element) { count = matched }
    }
    return matched == insertion.count && count > 0 ? matched : count
  }
}

extension MergeConflict.Side {
  var other: MergeConflict.Side { self == .stored ? .written : .stored }
}

extension StateValue {
  /// Whether the new value has a different number in a place where this one has a number.
  fileprivate func changesNumber(to new: StateValue) -> Bool {
    switch (self, new) {
    case (.object(let old), .object(let new)):
      old.fields.contains { field in new[field.name].map(field.value.changesNumber) ?? false }
    case (.array(let old), .array(let new)):
      old.count == new.count && zip(old, new).contains { $0.changesNumber(to: $1) }
    default: isNumber && new.isNumber && self != new
    }
  }
}

extension UTF8String {
  fileprivate var isCodeFence: Bool {
    let start = string.utf8.drop { $0 == UInt8(ascii: " ") }
    return start.starts(with: "```".utf8) || start.starts(with: "~~~".utf8)
  }
}
