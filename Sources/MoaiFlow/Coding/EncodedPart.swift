import MoaiCRDT

/// How a new part of a document is spelled. A part that is already stored keeps its form.
enum StoredForm: Sendable {
  /// As `JSONEncoder` writes it. Only a stored document that already has this form gets more of it.
  case foundation
  /// As pydantic writes it: every dictionary as an object, and `Decimal` and `Duration` as strings.
  case portable
}

/// An encoded value that remembers what JSON would forget: the kind of Swift type that each part had.
struct EncodedPart: Sendable {
  struct Entry: Sendable {
    let key: EncodedPart
    var value: EncodedPart

    /// The key as the name of a field.
    var name: UTF8String { key.json.text ?? UTF8String(key.json.description) }
  }

  enum Content: Sendable {
    /// The payload is the value's form in Foundation, if that differs and is exact.
    case leaf(foundation: StateValue?)
    case record([UTF8String: EncodedPart])
    case list([EncodedPart])
    /// In the order of the members' JSON.
    case set([EncodedPart])
    /// In the order of the entries' names. Unless the keys are coding keys, Foundation writes a flat list.
    case dictionary([Entry], hasCodingKeys: Bool)
  }

  /// The type's constraint on a merge.
  enum Nature: Sendable, Equatable {
    case plain
    /// A number, although it may be stored as a string.
    case number
    /// A blend of two values may be invalid, as for a URL or a range.
    case indivisible
    /// The parts probably depend on each other, as those of a `Measurement` or an ordered set do.
    case opaque
    /// The label is nil for a case without a payload.
    case enumeration(label: String?)
  }

  var content: Content
  /// The portable form. It is the same for equal values, whatever the order of their sets and dictionaries.
  let json: StateValue
  var nature = Nature.plain
  var type: Any.Type = Never.self
  /// The encoded ID of an `Identifiable` value.
  var id: StateValue?
  /// The rule of a property wrapper such as ``Summed``.
  private(set) var declaredRule: MergeRule?
  /// Whether this part, or one inside it, has a declared rule.
  private(set) var hasDeclaredRules = false
  /// Whether the part was encoded by a wrapper, or has a wrapper's rule.
  private(set) var isWrapped = false
  /// Whether a sum was created with a number other than 0, and has changed since.
  var hasOwnStart = false

  init(_ json: StateValue, foundation: StateValue? = nil, nature: Nature = .plain) {
    self.json = json
    self.nature = nature
    content = .leaf(foundation: foundation)
  }

  init(fields: [UTF8String: EncodedPart]) {
    content = .record(fields)
    json = StateValue(fields: fields.mapValues(\.json))
    hasDeclaredRules = fields.values.contains(where: \.hasDeclaredRules)
  }

  init(items: [EncodedPart]) {
    content = .list(items)
    json = .array(items.map(\.json))
    hasDeclaredRules = items.contains(where: \.hasDeclaredRules)
  }

  init(members: [EncodedPart]) {
    let sorted = members.sorted { $0.json < $1.json }
    self.init(items: sorted)
    content = .set(sorted)
  }

  init(entries: [Entry], hasCodingKeys: Bool) throws(DuplicateField) {
    let named = entries.map { (name: $0.name, entry: $0) }.sorted { $0.name < $1.name }
    content = .dictionary(named.map(\.entry), hasCodingKeys: hasCodingKeys)
    json = .object(try StateObject(named.map { ($0.name, $0.entry.value.json) }))
    hasDeclaredRules = entries.contains(where: \.value.hasDeclaredRules)
  }

  /// Gives the part a rule. A dictionary passes `sum` on to its values.
  ///
  /// - Parameter isInferred: whether a handwritten encoding has hidden the wrapper. Such a rule does not count for
  ///   the checks that can refuse a type.
  mutating func declare(_ rule: MergeRule, isInferred: Bool = false) {
    isWrapped = true
    if !isInferred { hasDeclaredRules = true }
    if rule == .sum, case .dictionary(var entries, let hasCodingKeys) = content {
      for index in entries.indices { entries[index].value.declare(rule, isInferred: isInferred) }
      content = .dictionary(entries, hasCodingKeys: hasCodingKeys)
      return
    }
    // Foundation stores a duration as two integers, which the swarm cannot add.
    if rule == .sum, case .leaf(foundation: .array?) = content { content = .leaf(foundation: nil) }
    declaredRule = rule
  }

  var fields: [UTF8String: EncodedPart]? { if case .record(let fields) = content { fields } else { nil } }

  var items: [EncodedPart] {
    switch content {
    case .list(let items), .set(let items): items
    case .leaf, .record, .dictionary: []
    }
  }

  var entries: [Entry] { if case .dictionary(let entries, _) = content { entries } else { [] } }
}

extension [EncodedPart] {
  /// The stored field that identifies these items: `id`, or the field that each item's computed ID returns.
  var identifyingField: UTF8String? {
    if allSatisfy({ $0.json.itemID != nil }) { return "id" }
    return first?.json.objectValue?.fields.map(\.name).first { name in
      allSatisfy { $0.id != nil && $0.json.objectValue?[name] == $0.id }
    }
  }
}

extension StateValue {
  init(fields: [UTF8String: StateValue]) {
    self = .object(StateObject(ascending: fields.map { StateObject.Field($0, $1) }.sorted { $0.name < $1.name }))
  }
}
