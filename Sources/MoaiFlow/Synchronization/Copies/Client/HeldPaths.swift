import MoaiCRDT

/// The paths that some edits of a copy hold.
struct HeldPaths: Sendable {
  private(set) var paths: Set<DocumentPath> = []
  /// The paths, and all paths above them.
  private var parents: Set<DocumentPath> = []

  var isEmpty: Bool { paths.isEmpty }

  mutating func insert(_ new: [DocumentPath]) {
    paths.formUnion(new)
    parents.formUnion(new.flatMap(\.prefixes))
  }

  /// Whether one of the others is at, above or below one of these paths.
  func overlaps(_ others: [DocumentPath]) -> Bool {
    !isEmpty && others.contains { parents.contains($0) || $0.prefixes.contains(where: paths.contains) }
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
