import MoaiCRDT

// Operational transformation for pairs of steps (`docs/internals/CopyProtocol.md`, "Moving a step"). The hub orders all
// changes, so only convergence for one pair is needed, as in Jupiter (Nichols et al., 1995).
extension DocumentChange {
  package enum Move: Sendable {
    /// Each of the steps applies after the other one's original.
    case moved(local: DocumentChange, foreign: DocumentChange)
    /// - Parameter withRemoval: whether both steps remove some of the same text.
    case collision(withRemoval: Bool)
  }

  package struct Collision: Sendable {
    /// The path of the local step.
    package let path: DocumentPath
    package let isWithRemoval: Bool
  }

  /// Moves this step and a concurrent one past each other.
  package func moved(past foreign: DocumentChange) -> Move {
    var local = self
    var foreign = foreign
    guard zip(path.segments, foreign.path.segments).allSatisfy(==) else {
      return .moved(local: local, foreign: foreign)
    }
    if path.segments.count != foreign.path.segments.count {
      let fits =
        path.segments.count < foreign.path.segments.count ? foreign.shift(below: local) : local.shift(below: foreign)
      return fits ? .moved(local: local, foreign: foreign) : .collision(withRemoval: false)
    }
    guard let own = extent, let other = foreign.extent, (offset == nil) == (foreign.offset == nil) else {
      return .collision(withRemoval: false)
    }
    if let move = sharingRemoval(with: foreign) { return move }
    let isTie = own.range.isEmpty && own.range == other.range
    if other.range.upperBound <= own.range.lowerBound, !(isTie && continuesRun) {
      local.shift(by: other.growth)
    } else if own.range.upperBound <= other.range.lowerBound {
      foreign.shift(by: own.growth)
    } else {
      return .collision(withRemoval: offset != nil && !own.range.isEmpty && !other.range.isEmpty)
    }
    return .moved(local: local, foreign: foreign)
  }

  /// The move of two steps in one text, if their authors have removed the same characters.
  private func sharingRemoval(with foreign: DocumentChange) -> Move? {
    guard let own = splice, let other = foreign.splice, own.offset <= other.range.upperBound,
      other.offset <= own.range.upperBound
    else { return nil }
    guard other.new.count == 0 else {
      let bothReplace = isContested || foreign.isContested && continuesRun && own.new.count > 0
      return bothReplace ? .collision(withRemoval: true) : nil
    }
    guard own.range.overlaps(other.range), own.new.count == 0 || own.range == other.range else { return nil }
    var local = DocumentChange(own.after(removing: other.range), at: path, continuesRun: continuesRun)
    local.isContested = true
    return .moved(local: local, foreign: DocumentChange(other.after(removing: own.range), at: path))
  }

  /// One step with the effect of this one and the next, if they form a run (`docs/internals/CopyProtocol.md`, "Runs").
  package func followed(by next: DocumentChange) -> DocumentChange? {
    guard path == next.path else { return nil }
    if let splice {
      var run = next.splice.flatMap(splice.followed).map { DocumentChange($0, at: path, continuesRun: continuesRun) }
      run?.isContested = isContested || next.isContested
      return run
    }
    guard let index, old == [], next.old == [], let items = new?.arrayValue, let more = next.new?.arrayValue,
      next.index.map({ $0 - items.count }) == index
    else { return nil }
    return DocumentChange(path: path, index: index, line: nil, old: old, new: .array(items + more))
  }

  /// The bytes or items that a step of a text or list replaces.
  private var extent: (range: Range<Int>, growth: Int)? {
    if let splice { return (splice.range, splice.growth) }
    guard let index, let old = old?.arrayValue, let new = new?.arrayValue else { return nil }
    return (index..<index + old.count, new.count - old.count)
  }

  private mutating func shift(by distance: Int) {
    if let offset { self.offset = offset + distance } else if let index { self.index = index + distance }
  }

  /// Follows a step above this one. Returns false if that step replaces the part.
  private mutating func shift(below outer: DocumentChange) -> Bool {
    let depth = outer.path.segments.count
    guard outer.index != nil, let extent = outer.extent, case .index(let item)? = ListSelector(path.segments[depth]),
      !extent.range.contains(item)
    else { return false }
    guard item >= extent.range.upperBound else { return true }
    var segments = path.segments
    segments[depth] = UTF8String("\(item + extent.growth)")
    path = DocumentPath(segments: segments)
    return true
  }
}

extension [DocumentChange] {
  /// Moves these steps past a foreign step, and that step past them. After a collision, both are unchanged.
  ///
  /// The caller must drop the foreign step if it ``DocumentChange/isEmpty`` afterwards.
  package mutating func move(past foreign: inout DocumentChange) -> DocumentChange.Collision? {
    var moved: [DocumentChange] = []
    var other = foreign
    for step in self {
      switch other.isEmpty ? .moved(local: step, foreign: other) : step.moved(past: other) {
      case .collision(let withRemoval): return DocumentChange.Collision(path: step.path, isWithRemoval: withRemoval)
      case .moved(let local, let foreign):
        moved.append(local)
        other = foreign
      }
    }
    self = moved
    foreign = other
    return nil
  }

  /// Moves these steps and foreign ones past each other. After a collision, both lists are only partly moved.
  package mutating func move(past foreign: inout [DocumentChange]) -> DocumentChange.Collision? {
    defer { foreign.removeAll(where: \.isEmpty) }
    for index in foreign.indices {
      if let collision = move(past: &foreign[index]) { return collision }
    }
    return nil
  }
}

extension TextSplice {
  /// This splice in a text from which an overlapping range has been removed.
  fileprivate func after(removing gone: Range<Int>) -> TextSplice {
    var rest = Array(old.string.utf8)
    rest.removeSubrange(gone.clamped(to: range).shifted(by: -offset))
    return TextSplice(offset: min(offset, gone.lowerBound), old: UTF8String(bytes: rest), new: new)
  }
}
