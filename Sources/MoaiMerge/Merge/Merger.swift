package import MoaiCRDT

/// The state of one three-way merge: where it is, and what it has found.
///
/// The merge continues after a conflict, so that it finds all of them. The result has the stored side there.
package struct Merger {
  /// A conflict or a duplicate, with its position in the stored value, which identifies the other author.
  package struct Finding<Item: Sendable>: Sendable {
    package var item: Item
    package let position: StoredPosition
  }

  package let sameChange: DocumentMerge.SameChange
  /// Returns the side that wins a conflict, or nil to report it.
  let choose: (MergeConflict) -> MergeConflict.Side?
  package var rules = MergeRules()
  /// In a rewind, a removal leaves what the stored side has added inside the removed part, or right after it.
  package var isRewind = false
  /// For a copy, whose edit never repeats an earlier one. Equal insertions then both stay. Equal new numbers and equal
  /// changes of a list's items conflict, because both sides may have taken one job from a queue.
  package var countsRepeats = false

  package private(set) var conflicts: [Finding<MergeConflict>] = []
  package private(set) var dropped: [Finding<MergeConflict>] = []
  package private(set) var duplicates: [Finding<DuplicateChange>] = []
  /// It exceeds the number of ``conflicts`` if their paths were too long to keep.
  package private(set) var conflictCount = 0

  var diff = SequenceDiff()
  /// The bytes that may still be compared to pair edited lines.
  var pairingBudget = 12_000_000
  private(set) var path: [UTF8String] = []
  private var steps: [PathStep] = []
  private var pathRoom = DocumentPatch.pathBytesLimit

  package init(sameChange: DocumentMerge.SameChange, choose: @escaping (MergeConflict) -> MergeConflict.Side?) {
    self.sameChange = sameChange
    self.choose = choose
  }

  /// Nil is an absent value.
  package mutating func merge(_ base: StateValue?, _ stored: StateValue?, _ written: StateValue?) -> StateValue? {
    if let rule, base != written, base != stored {
      switch rule {
      // A rewind must not replace a later write.
      case .last: return isRewind ? stored : written
      case .whole: return mergeIndivisible(base, stored, written)
      case .sum, .set: if let combined = combine(base, stored, written, by: rule) { return combined }
      case .key: break
      }
    }
    // Comparing the objects first would compare their deepest fields once for each level.
    if case .object(let base) = base, case .object(let stored) = stored, case .object(let written) = written {
      if base.sharesStorage(with: written) { return .object(stored) }
      return .object(base.sharesStorage(with: stored) ? written : mergeObjects(base, stored, written))
    }
    if base == written { return stored }
    if base == stored { return written }
    // An optional part is often stored as null. If both sides fill it in, the rules inside it must apply.
    if base?.isNull == true, let empty = stored?.emptied, written?.emptied == empty, rules.hasRule(within: path) {
      return merge(empty, stored, written)
    }
    switch (base, stored, written) {
    case (.none, .object(let stored), .object(let written)): return .object(mergeObjects(.empty, stored, written))
    case (.none, .array(let stored), .array(let written)): return .array(mergeLists([], stored, written))
    case (.array(let base), .array(let stored), .array(let written)): return .array(mergeLists(base, stored, written))
    case (.string(let base), .string(let stored), .string(let written))
    where base.hasLineBreak || base.count == 0 && stored.hasLineBreak && written.hasLineBreak:
      return .string(mergeText(base, stored, written))
    case (let base?, _, .none) where isRewind:
      if let empty = base.emptied, stored?.emptied == empty { return merge(base, stored, empty) }
    default: break
    }
    return mergeIndivisible(base, stored, written)
  }

  private mutating func mergeIndivisible(_ base: StateValue?, _ stored: StateValue?, _ written: StateValue?)
    -> StateValue?
  {
    guard stored == written else {
      let reason: MergeConflict.Reason = stored == .none || written == .none ? .removed : .changed
      return conflict(reason, base, stored, written) == .stored ? stored : written
    }
    let isNumber = base?.isNumber == true && stored?.isNumber == true
    if sameChange == .refuse || isNumber && sameChange == .standard || countsRepeats && stored?.isNumber == true {
      _ = conflict(.sameChange, base, stored, written)
    } else {
      noteDuplicate(isNumber: isNumber)
    }
    return stored
  }

  private mutating func mergeObjects(_ base: StateObject, _ stored: StateObject, _ written: StateObject) -> StateObject
  {
    var fields: [StateObject.Field] = []
    fields.reserveCapacity(max(stored.count, written.count))
    StateObject.forEachName(in: base, stored, written) { name, base, stored, written in
      if let value = within(name, .field(name), { $0.merge(base, stored, written) }) {
        fields.append(.init(name, value))
      }
    }
    return StateObject(ascending: fields)
  }

  private mutating func mergeLists(_ base: [StateValue], _ stored: [StateValue], _ written: [StateValue])
    -> [StateValue]
  {
    mergeByID(base, stored, written) ?? mergeSequences(Sides(base: base, stored: stored, written: written), of: .items)
  }

  // MARK: Findings

  /// Runs `body` one level deeper.
  ///
  /// - Parameters:
  ///   - segment: names the part for the reader.
  ///   - step: finds the part in the stored value.
  package mutating func within<Result>(_ segment: UTF8String, _ step: PathStep, _ body: (inout Merger) -> Result) -> Result {
    path.append(segment)
    steps.append(step)
    defer {
      path.removeLast()
      steps.removeLast()
    }
    return body(&self)
  }

  /// Runs `body` at a path below the root.
  package mutating func within<Result>(_ path: DocumentPath, _ steps: [PathStep], _ body: (inout Merger) -> Result) -> Result {
    self.path = path.segments
    self.steps = steps
    defer {
      self.path = []
      self.steps = []
    }
    return body(&self)
  }

  /// Records a conflict at the current path, and returns the side to use.
  package mutating func conflict(
    _ reason: MergeConflict.Reason, _ base: StateValue?, _ stored: StateValue?, _ written: StateValue?,
    at span: StoredPosition.Span = .whole
  ) -> MergeConflict.Side {
    let conflict = MergeConflict(
      path: DocumentPath(segments: path), index: span.index, line: span.line, reason: reason, base: base,
      stored: stored, written: written)
    let finding = Finding(item: conflict, position: StoredPosition(steps: steps, span: span))
    let fits = takeRoom()
    guard fits, let side = choose(conflict), side == .stored || !conflict.isMistake else {
      conflictCount += 1
      if fits || conflicts.isEmpty { conflicts.append(finding) }
      return .stored
    }
    dropped.append(finding)
    return side
  }

  mutating func noteDuplicate(at span: StoredPosition.Span = .whole, isNumber: Bool = false) {
    guard duplicates.count < Merger.duplicateLimit || isNumber && !duplicates.contains(where: \.item.isNumber) else {
      return
    }
    let duplicate = DuplicateChange(
      path: DocumentPath(segments: path), index: span.index, line: span.line, isNumber: isNumber)
    duplicates.append(Finding(item: duplicate, position: StoredPosition(steps: steps, span: span)))
  }

  private static let duplicateLimit = 20

  private mutating func takeRoom() -> Bool {
    pathRoom -= DocumentPath(segments: path).approximateSize
    return pathRoom >= 0
  }
}

/// A part of the stored value, by its indices.
package struct StoredPosition: Sendable {
  package enum Span: Sendable {
    case whole
    /// An empty range is the gap that a removal left.
    case items(Range<Int>)
    case lines(Range<Int>)

    var index: Int? { if case .items(let range) = self { range.lowerBound } else { nil } }
    var line: Int? { if case .lines(let range) = self { range.lowerBound + 1 } else { nil } }
  }

  package let steps: [PathStep]
  package let span: Span
}

/// The three versions in a merge.
struct Sides<Value> {
  var base: Value
  var stored: Value
  var written: Value

  func map<Other>(_ transform: (Value) -> Other) -> Sides<Other> {
    Sides<Other>(base: transform(base), stored: transform(stored), written: transform(written))
  }
}

extension StateValue {
  /// The empty value of a container or a text with lines. Nil for any other value.
  fileprivate var emptied: StateValue? {
    switch self {
    case .object: [:]
    case .array: []
    case .string(let text) where text.hasLineBreak: ""
    default: .none
    }
  }
}
