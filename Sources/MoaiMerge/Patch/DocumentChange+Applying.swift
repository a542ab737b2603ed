package import MoaiCRDT

extension DocumentPatch {
  /// The steps that turn one value into another. Unlike ``changes``, they never end early.
  package static func steps(from old: StateValue?, to new: StateValue?) -> [DocumentChange] {
    DocumentPatch(from: old, to: new).allChanges ?? DocumentPatch.replace(old: old, new: new).changes
  }
}

extension [DocumentChange] {
  /// The bytes of text that the steps may scan and copy. A list of steps could otherwise cost its length times the value.
  private static let textBudget = 1 << 30

  /// The value after the steps. Each container that they change is copied once.
  ///
  /// A step's old content must be there, but `2` matches `2.0`, because JavaScript cannot tell them apart.
  package func applied(to value: StateValue?) throws(DocumentPatch.Mismatch) -> StateValue? {
    var value = value
    var budget = Self.textBudget
    for step in self {
      guard step.path.segments.count <= ValueLimits.default.depth else { throw DocumentPatch.Mismatch() }
      try StateValue.update(&value, at: step.path.segments[...]) { part throws(DocumentPatch.Mismatch) in
        budget -= step.line == nil ? 0 : part?.text?.count ?? 0
        guard budget >= 0, step.apply(to: &part) else { throw DocumentPatch.Mismatch() }
      }
    }
    return value
  }
}

extension DocumentChange {
  /// Whether the step replaces and removes nothing.
  package var onlyInserts: Bool { old == .none || index != nil && old == [] || line != nil && old == "" }

  fileprivate func apply(to part: inout StateValue?) -> Bool {
    if let index {
      guard let old = old?.arrayValue, let new = new?.arrayValue, var items = exchange(&part, with: .none)?.arrayValue,
        index >= 0, index <= items.count - old.count,
        items[index..<index + old.count].elementsEqual(old, by: { $0.matches($1) })
      else { return false }
      items.replaceSubrange(index..<index + old.count, with: new)
      part = .array(items)
    } else if let line {
      guard line >= 1, let old = old?.text, let new = new?.text,
        let text = try? DocumentPatch.lines([.init(line: line - 1, old: old, new: new)]).applied(to: part)
      else { return false }
      part = text
    } else {
      let found = exchange(&part, with: new)
      guard let old, let found else { return old == .none && found == .none }
      return old.matches(found)
    }
    return true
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

  /// Changes the part at a path in place. Nil is an absent part. After an error, the value is unspecified.
  package static func update(
    _ value: inout StateValue?, at path: ArraySlice<UTF8String>,
    _ change: (inout StateValue?) throws(DocumentPatch.Mismatch) -> Void
  ) throws(DocumentPatch.Mismatch) {
    guard let segment = path.first else { return try change(&value) }
    if var object = value?.objectValue {
      value = .none
      var part = object.take(segment)
      try update(&part, at: path.dropFirst(), change)
      object.set(segment, to: part)
      value = .object(object)
    } else if var items = value?.arrayValue, case .index(let index)? = ListSelector(segment), index < items.count {
      value = .none
      var part: StateValue? = exchange(&items[index], with: .null)
      try update(&part, at: path.dropFirst(), change)
      guard let part else { throw DocumentPatch.Mismatch() }
      items[index] = part
      value = .array(items)
    } else {
      throw DocumentPatch.Mismatch()
    }
  }
}
