package import MoaiCRDT

/// How a part that a typed edit changes must merge, so that the result still has its type (rule §3.14).
package enum EditRule: Sendable, Hashable {
  /// A rule that a policy can have too.
  case standard(MergeRule)
  /// An object whose field names select a case of an enum. It is indivisible unless all versions have the same names.
  case variant
  /// A dictionary that is stored as a list of alternating keys and values. It merges like an object.
  case pairs
  /// A string that holds a number, so equal changes conflict.
  case number
  /// A part that merges as usual, but that a preview must not piece together from two versions. It is not sent.
  case unit

  package static let whole = EditRule.standard(.whole)

  /// The rule as the parts of the merge see it that know only policies.
  var mergeRule: MergeRule? {
    switch self {
    case .standard(let rule): rule
    case .pairs: .whole
    case .variant, .number, .unit: nil
    }
  }
}

/// The rules that one edit of a copy carries. They apply to that edit only, and the key's policy takes precedence.
package struct EditRules: Sendable, Hashable {
  package struct Entry: Sendable, Hashable {
    /// The segment `*` matches any field or list item.
    package let path: DocumentPath
    package let rule: EditRule
  }

  /// In the order of precedence.
  package private(set) var entries: [Entry] = []

  package init() {}

  /// If the rules exceed the limits of a policy, the deepest ones are replaced by `whole` for their parents.
  package init(_ rules: [DocumentPath: EditRule]) {
    var rules = rules
    while rules.count > MergeRules.limit
      || rules.keys.contains(where: { $0.description.utf8.count > MergeRules.pathBytesLimit })
    {
      let depth = rules.keys.lazy.map(\.segments.count).max() ?? 0
      for path in rules.keys.filter({ $0.segments.count == depth }) {
        rules[path] = nil
        rules[path.prefix(depth - 1)] = .whole
      }
    }
    entries = rules.map(Entry.init).sorted { MergeRules.precedes($0.path, $1.path) }
  }

  package var isEmpty: Bool { entries.isEmpty }

  /// The rules of both edits. Nil if they disagree about a path.
  package func union(_ other: EditRules) -> EditRules? {
    guard other != self else { return self }
    var rules: [DocumentPath: EditRule] = [:]
    for entry in entries + other.entries {
      if let earlier = rules.updateValue(entry.rule, forKey: entry.path), earlier != entry.rule { return nil }
    }
    return EditRules(rules)
  }

  package func rule(at path: [UTF8String]) -> EditRule? {
    entries.first { $0.path.segments.count == path.count && MergeRules.matches($0.path, startOf: path) }?.rule
  }

  /// Whether the path is at or inside a part whose changes cannot be combined step by step.
  package func isIndivisible(_ path: DocumentPath) -> Bool {
    entries.contains { $0.contains(path.segments) && ($0.rule.mergeRule == .whole || $0.rule.mergeRule == .last) }
  }

  /// The outermost part with a rule that contains the path, or else the path itself.
  ///
  /// The rule `key` does not count, because the fields of one record are independent.
  package func enclosingPart(of path: DocumentPath) -> DocumentPath {
    let enclosing = entries.lazy.filter { entry in
      if case .standard(.key) = entry.rule { false } else { entry.contains(path.segments) }
    }
    return enclosing.map(\.path.segments.count).min().map(path.prefix) ?? path
  }

  /// The rules of one part, for when that part has moved to another path.
  func moved(from old: [UTF8String], to new: [UTF8String]) -> EditRules {
    var moved = EditRules()
    moved.entries = entries.filter { $0.path.segments.count >= old.count && MergeRules.matches($0.path, startOf: old) }
      .map { Entry(path: DocumentPath(segments: new + $0.path.segments.dropFirst(old.count)), rule: $0.rule) }
    return moved
  }
}

extension EditRules.Entry {
  fileprivate func contains(_ other: [UTF8String]) -> Bool {
    path.segments.count <= other.count && MergeRules.matches(path, startOf: other)
  }
}

// MARK: - JSON

extension EditRules {
  /// Reads rules such as `{"/status": "variant", "/messages/*/text": "text"}`.
  package init(json: StateValue, at place: JSONPointer) throws(WireError) {
    var rules: [DocumentPath: EditRule] = [:]
    for (path, rule) in try MergeRules.fields(of: json, at: place) {
      rules[path] =
        switch rule {
        case "variant": .variant
        case "pairs": .pairs
        case "number": .number
        default: .standard(try MergeRules.rule(json: rule, at: place.appending(path.description)))
        }
    }
    self.init(rules)
  }

  package var json: StateValue {
    let fields = entries.compactMap { entry in
      let rule: StateValue? =
        switch entry.rule {
        case .standard(let rule): rule.json
        case .variant: "variant"
        case .pairs: "pairs"
        case .number: "number"
        case .unit: nil
        }
      return rule.map { StateObject.Field(UTF8String(entry.path.description), $0) }
    }
    return .object(StateObject(ascending: fields.sorted { $0.name < $1.name }))
  }
}
