import MoaiCRDT

/// Applies lists of steps, which may come from a client, within one work budget (rule §5.9).
///
/// Steps in ascending order, as every diff makes them, cost one pass over each list, object and text that they change.
/// Steps in any other order apply too, but also pay for each item that they move and for each further pass.
///
/// A step's old content must be there, but `2` matches `2.0`, because JavaScript cannot tell them apart.
package struct StepApplier {
  package typealias Mismatch = DocumentPatch.Mismatch

  /// One unit is a list item, half a field, two bytes of a text that changes by lines, or 16 by offsets.
  private var budget: Int
  private var steps: [DocumentChange] = []

  /// A budget for eight passes over a value of this size, or of 512 KiB if that is more. An edit needs two.
  package init(valueBytes: Int = 0) { budget = 4 * max(valueBytes, ValueLimits.default.encodedBytes) }

  /// Whether the last error was caused by the budget. The steps may then fit the value.
  package var isExhausted: Bool { budget < 0 }

  package mutating func apply(_ steps: [DocumentChange], to value: StateValue?) throws(Mismatch) -> StateValue? {
    self.steps = steps
    var value = value
    var next = 0
    while next < steps.count { try apply(from: &next, to: steps.count, depth: 0, &value) }
    return value
  }

  private mutating func spend(_ work: Int) throws(Mismatch) {
    budget -= work
    guard budget >= 0 else { throw Mismatch() }
  }

  /// Applies the step at `next`, and the following steps that fit into the same pass.
  ///
  /// The paths of the steps before `end` share their first `depth` segments, which lead to `part`.
  private mutating func apply(from next: inout Int, to end: Int, depth: Int, _ part: inout StateValue?) throws(Mismatch)
  {
    guard depth <= ValueLimits.stored.depth else { throw Mismatch() }
    let step = steps[next]
    let isBelow = step.path.segments.count > depth
    if isBelow, let object = part?.objectValue {
      part = .object(try changing(object, from: &next, to: end, depth: depth))
    } else if isBelow || step.index != nil {
      guard let items = part?.arrayValue else { throw Mismatch() }
      part = .array(try changing(items, from: &next, to: end, depth: depth))
    } else if step.offset != nil {
      guard let text = part?.text else { throw Mismatch() }
      try spend(text.count / 16)
      guard let changed = try splices(from: &next, to: end, depth: depth).applied(to: text) else { throw Mismatch() }
      part = .string(changed)
    } else if step.line != nil {
      try spend((part?.text?.count ?? 0) / 2)
      let changes = try lineChanges(from: &next, to: end, depth: depth)
      part = try DocumentPatch.lines(changes).applied(to: part)
    } else {
      if let old = step.old, let found = part {
        guard old.matches(found) else { throw Mismatch() }
      } else if step.old != nil || part != nil {
        throw Mismatch()
      }
      part = step.new
      next += 1
    }
  }

  /// Applies the consecutive steps that concern the same field or item as the step at `next`.
  private mutating func applyBelow(from next: inout Int, to end: Int, depth: Int, _ child: inout StateValue?)
    throws(Mismatch)
  {
    let segment = steps[next].path.segments[depth]
    var last = next + 1
    while last < end, steps[last].path.segments.count > depth, steps[last].path.segments[depth] == segment { last += 1 }
    while next < last { try apply(from: &next, to: last, depth: depth + 1, &child) }
  }

  private mutating func changing(_ object: StateObject, from next: inout Int, to end: Int, depth: Int) throws(Mismatch)
    -> StateObject
  {
    try spend(2 * object.count)
    var fields = ForwardEditor(object.fields)
    while next < end, steps[next].path.segments.count > depth {
      let name = steps[next].path.segments[depth]
      let place = (0..<fields.count).partitioningIndex { fields[$0].name >= name }
      let exists = place < fields.count && fields[place].name == name
      var child: StateValue? = exists ? fields[place].value : nil
      try applyBelow(from: &next, to: end, depth: depth, &child)
      let new: [StateObject.Field] = child.map { [StateObject.Field(name, $0)] } ?? []
      let moved = fields.replace(exists ? 1 : 0, at: place, with: new)
      try spend(2 * moved)
    }
    return StateObject(ascending: fields.finish())
  }

  private mutating func changing(_ list: [StateValue], from next: inout Int, to end: Int, depth: Int) throws(Mismatch)
    -> [StateValue]
  {
    try spend(list.count)
    var items = ForwardEditor(list)
    while next < end {
      let step = steps[next]
      if step.path.segments.count > depth {
        guard case .index(let index)? = ListSelector(step.path.segments[depth]), index < items.count else {
          throw Mismatch()
        }
        var child: StateValue? = items[index]
        try applyBelow(from: &next, to: end, depth: depth, &child)
        guard let item = child else { throw Mismatch() }
        _ = items.replace(1, at: index, with: [item])
      } else if let index = step.index {
        guard let old = step.old?.arrayValue, let new = step.new?.arrayValue, index >= 0,
          index <= items.count - old.count
        else { throw Mismatch() }
        var position = index
        for item in old {
          guard items[position].matches(item) else { throw Mismatch() }
          position += 1
        }
        let moved = items.replace(old.count, at: index, with: new)
        try spend(moved)
        next += 1
      } else {
        break
      }
    }
    return items.finish()
  }

  /// The consecutive text steps that ascend, with the offsets of the text before them.
  private func splices(from next: inout Int, to end: Int, depth: Int) throws(Mismatch) -> [TextSplice] {
    var splices: [TextSplice] = []
    var growth = 0
    var firstUnchanged = 0
    while next < end, steps[next].path.segments.count == depth, steps[next].offset != nil {
      guard let splice = steps[next].splice else { throw Mismatch() }
      guard splice.offset >= firstUnchanged else { break }
      splices.append(splice.shifted(by: -growth))
      next += 1
      growth += splice.growth
      firstUnchanged = splice.offset + splice.new.count
    }
    return splices
  }

  /// The consecutive steps of lines that ascend, with the line numbers of the text before them.
  private func lineChanges(from next: inout Int, to end: Int, depth: Int) throws(Mismatch) -> [DocumentPatch.LineChange]
  {
    var changes: [DocumentPatch.LineChange] = []
    var growth = 0
    var firstUnchanged = 1
    while next < end {
      let step = steps[next]
      guard step.path.segments.count == depth, step.index == nil, step.offset == nil, let line = step.line else {
        break
      }
      guard line >= 1, line <= Int(Int32.max), let old = step.old?.text, let new = step.new?.text else {
        throw Mismatch()
      }
      guard line >= firstUnchanged else { break }
      changes.append(DocumentPatch.LineChange(line: line - 1 - growth, old: old, new: new))
      next += 1
      // New lines without a final line break must end the text, which only a pass of their own checks.
      guard new.count == 0 || new.endsLine else { break }
      let added = new.lineCount
      growth += added - old.lineCount
      firstUnchanged = line + added
    }
    return changes
  }
}

/// An array under edit. A change moves no element if it lies behind the earlier changes.
private struct ForwardEditor<Element> {
  private let original: [Element]
  /// The elements up to the furthest change. The original's elements from `rest` on follow them.
  private var head: [Element] = []
  private var rest = 0

  init(_ original: [Element]) {
    self.original = original
    head.reserveCapacity(original.count)
  }

  var count: Int { head.count + original.count - rest }

  subscript(index: Int) -> Element { index < head.count ? head[index] : original[rest + index - head.count] }

  /// Returns the number of elements that it had to move.
  mutating func replace(_ removed: Int, at index: Int, with new: [Element]) -> Int {
    let end = index + removed
    if end > head.count {
      let taken = end - head.count
      head.append(contentsOf: original[rest..<(rest + taken)])
      rest += taken
    }
    let moved = new.count == removed ? 0 : head.count - end
    head.replaceSubrange(index..<end, with: new)
    return moved
  }

  /// Returns the edited array. Call it once.
  mutating func finish() -> [Element] {
    head.append(contentsOf: original[rest...])
    return head
  }
}

extension StateValue {
  /// Equality in which an integer matches the double that is nearest to it.
  fileprivate func matches(_ other: StateValue) -> Bool {
    switch (self, other) {
    case (.int(let integer), .double(let double)), (.double(let double), .int(let integer)): Double(integer) == double
    case (.array(let left), .array(let right)): left.elementsEqual(right) { $0.matches($1) }
    case (.object(let left), .object(let right)):
      left.fields.elementsEqual(right.fields) { $0.name == $1.name && $0.value.matches($1.value) }
    default: self == other
    }
  }
}
