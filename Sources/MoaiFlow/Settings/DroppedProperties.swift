import MoaiCRDT

/// The properties that one JSON Schema describes and its replacement does not.
struct DroppedProperties {
  /// Bounds the work for schemas whose references multiply.
  private static let stepLimit = 200_000

  /// Their places in the old schema.
  private(set) var paths: [DocumentPath] = []

  private let oldRoot: StateValue
  private let newRoot: StateValue
  private var reported: Set<DocumentPath> = []
  /// The pairs of places that remain to be compared. References add to them.
  private var pending: [[DocumentPath]] = [[.root, .root]]
  private var queued: Set<[DocumentPath]> = [[.root, .root]]
  private var steps = 0

  init(of old: StateValue, absentFrom new: StateValue) {
    oldRoot = old
    newRoot = new
    while let places = pending.popLast() {
      guard let old = oldRoot[path: places[0]], let new = newRoot[path: places[1]] else { continue }
      compare(old, at: places[0], with: new, at: places[1], areProperties: false)
    }
  }

  /// Follows the parts that both schemas have.
  private mutating func compare(
    _ old: StateValue, at oldPlace: DocumentPath, with new: StateValue, at newPlace: DocumentPath, areProperties: Bool
  ) {
    steps += 1
    guard steps <= DroppedProperties.stepLimit else { return }
    // A definition may have been renamed or inlined, so references are compared by their targets.
    let targets = [target(of: old) ?? oldPlace, target(of: new) ?? newPlace]
    if !areProperties, targets != [oldPlace, newPlace] {
      if queued.insert(targets).inserted { pending.append(targets) }
      guard target(of: old) != nil else { return }
    }
    for (index, pair) in zip(old.arrayValue ?? [], new.arrayValue ?? []).enumerated() {
      let segment = UTF8String("\(index)")
      compare(
        pair.0, at: oldPlace.appending(segment), with: pair.1, at: newPlace.appending(segment), areProperties: false)
    }
    for field in old.objectValue?.fields ?? [] {
      let inner = oldPlace.appending(field.name)
      let listsProperties = !areProperties && field.name == "properties"
      if let kept = new[field.name.string] ?? (listsProperties ? [:] : .none) {
        compare(field.value, at: inner, with: kept, at: newPlace.appending(field.name), areProperties: listsProperties)
      } else if areProperties, reported.insert(inner).inserted {
        paths.append(inner)
      }
    }
  }

  private func target(of schema: StateValue) -> DocumentPath? {
    schema["$ref"]?.stringValue.flatMap { DocumentPath(String($0.dropFirst())) }
  }
}
