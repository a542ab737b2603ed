import MoaiCRDT

/// A transaction's reads and pending writes of one key. A pure value.
struct KeyDraft: Sendable {
  private struct Part: Sendable {
    let reading: PartReading
    /// With the transaction's changes. Nil if the part is absent.
    var value: StateValue?

    var path: DocumentPath { reading.path }
  }

  /// An append or an increment.
  private struct Addition: Sendable {
    let path: DocumentPath
    let edit: DocumentEdit
  }

  let key: StateKey
  /// No part contains another.
  private var parts: [Part] = []
  /// The additions outside all parts, in order. They need no check.
  private var unchecked: [Addition] = []
  /// Whether all changes have added an integer to the whole value. If the key is absent, it becomes a counter.
  private var onlyCounts = true

  init(_ key: StateKey) { self.key = key }

  var checks: [WriteRequest] {
    parts.map { WriteRequest(key, change: .check(DocumentCheck(path: $0.path, expected: $0.reading.expected))) }
  }

  /// The part that must be read before the path can be used. Nil if it is open.
  func pathToRead(for path: DocumentPath) -> DocumentPath? {
    guard index(containing: path) == nil else { return nil }
    // An addition to an enclosing part may have changed this one.
    return unchecked.reduce(path) { $1.path.contains($0) ? $1.path : $0 }
  }

  /// Adds a part, with the changes that the transaction has made inside it.
  mutating func open(_ reading: PartReading) throws(SwarmError) {
    let inner = parts.filter { reading.path.contains($0.path) }
    let additions = unchecked.filter { reading.path.contains($0.path) }
    parts = parts.filter { !reading.path.contains($0.path) } + [Part(reading: reading, value: reading.value)]
    unchecked.removeAll { reading.path.contains($0.path) }
    for part in inner { try set(part.value, at: part.path) }
    for addition in additions { try add(addition.edit, at: addition.path) }
  }

  /// The value at an open path.
  func value(at path: DocumentPath) -> StateValue? {
    index(containing: path).flatMap { parts[$0].value?[path: path.relative(to: parts[$0].path)] }
  }

  /// Replaces or removes the value at an open path.
  mutating func set(_ new: StateValue?, at path: DocumentPath) throws(SwarmError) {
    guard new != value(at: path) else { return }
    onlyCounts = false
    if let new, value(at: path) == .none, let list = path.listOfItem, index(containing: list) != nil {
      return try add(.append(new, to: list.description), at: list)
    }
    try change(at: path) { _ in new }
  }

  /// Appends or increments. It needs no read.
  mutating func add(_ edit: DocumentEdit, at path: DocumentPath) throws(SwarmError) {
    onlyCounts = onlyCounts && edit.counterAmount != nil
    guard index(containing: path) != nil else { return unchecked.append(Addition(path: path, edit: edit)) }
    var overdrawn: StateValue?
    try change(at: path) { target throws(EditFailure) in
      switch edit {
      case .append(let item, _): return try target.appending(item)
      case .increment(_, let amount): return try target.adding(amount)
      case .boundedIncrement(_, let amount, let bounds):
        if let sum = try target.adding(amount, within: bounds) { return sum }
        overdrawn = target.value ?? 0
        return target.value
      default: return target.value
      }
    }
    if let overdrawn { throw .refused(.document(.outOfBounds(key, path, current: overdrawn))) }
  }

  /// Nil if nothing has changed.
  var write: WriteRequest? {
    let changed = parts.filter { $0.value != $0.reading.value }
    if let whole = changed.first, whole.path.isRoot {
      guard let value = whole.value else { return WriteRequest(key, .delete) }
      if onlyCounts, whole.reading.value == .none, let count = value.intValue {
        return WriteRequest(key, .operations([.increment(count)]))
      }
      return WriteRequest(key, document: DocumentWrite(.value(value)))
    }
    let edits = changed.map(edit(for:)) + unchecked.map(\.edit)
    guard !edits.isEmpty else { return nil }
    if onlyCounts, edits.allSatisfy({ $0.bounds == nil }) {
      return WriteRequest(key, .operations(edits.compactMap(\.counterAmount).map(StateOperation.increment)))
    }
    return WriteRequest(key, document: DocumentWrite(.edits(edits)))
  }

  private func edit(for part: Part) -> DocumentEdit {
    guard let value = part.value else { return .remove(part.path.description) }
    if part.reading.value == .none, let list = part.path.listOfItem { return .append(value, to: list.description) }
    return .set(part.path.description, to: value)
  }

  private func index(containing path: DocumentPath) -> Int? { parts.firstIndex { $0.path.contains(path) } }

  private mutating func change(at path: DocumentPath, _ new: (EditTarget) throws(EditFailure) -> StateValue?)
    throws(SwarmError)
  {
    guard let index = index(containing: path) else { return }
    let root = parts[index].value
    do throws(EditFailure) {
      let target = try EditTarget(path.relative(to: parts[index].path), in: root)
      parts[index].value = target.replacing(with: try new(target), in: root)
    } catch {
      let problem = error.reason == .notFound ? "leads through a missing list or item" : "has a value of another type"
      throw .invalid(field: "/path", "\(StateValue(path.description)) in \(key) \(problem)")
    }
  }
}

extension DocumentPath {
  fileprivate func relative(to outer: DocumentPath) -> DocumentPath {
    DocumentPath(segments: Array(segments.dropFirst(outer.segments.count)))
  }

  /// The path of the list, if this path ends with `id=VALUE`.
  fileprivate var listOfItem: DocumentPath? {
    segments.last?.selectsItemByID == true ? prefix(segments.count - 1) : nil
  }
}
