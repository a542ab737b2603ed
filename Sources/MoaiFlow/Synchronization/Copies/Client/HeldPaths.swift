import MoaiCRDT

/// The paths that some edits of a copy hold. A path stays until it is removed as often as it was inserted.
struct HeldPaths: Sendable {
  private var counts: [DocumentPath: Int] = [:]
  /// For each path, the number of distinct held paths at or below it.
  private var parents: [DocumentPath: Int] = [:]

  var paths: some Collection<DocumentPath> { counts.keys }
  var isEmpty: Bool { counts.isEmpty }

  mutating func insert(_ new: [DocumentPath]) {
    for path in new where counts.add(1, for: path) == 1 {
      for parent in path.prefixes { parents.add(1, for: parent) }
    }
  }

  mutating func remove(_ old: [DocumentPath]) {
    for path in old where counts.add(-1, for: path) == 0 {
      for parent in path.prefixes { parents.add(-1, for: parent) }
    }
  }

  /// Whether one of the others is at, above or below one of these paths.
  func overlaps(_ others: [DocumentPath]) -> Bool {
    !isEmpty && others.contains { parents[$0] != nil || $0.prefixes.contains { counts[$0] != nil } }
  }
}

extension Dictionary where Value == Int {
  /// Changes a count, and returns the new one. A count of 0 is not stored.
  @discardableResult
  mutating func add(_ amount: Int, for key: Key) -> Int {
    let count = self[key, default: 0] + amount
    self[key] = count == 0 ? nil : count
    return count
  }
}

extension DocumentPath {
  /// From the root to the path itself.
  fileprivate var prefixes: [DocumentPath] { (0...segments.count).map(prefix) }

  /// The part of the path that leads only through objects. Indices shift, so an edit holds a list as a whole.
  func beforeFirstList(in value: StateValue?) -> DocumentPath {
    var part = value
    for (length, segment) in segments.enumerated() {
      guard let object = part?.objectValue else { return prefix(length) }
      part = object[segment]
    }
    return self
  }
}
