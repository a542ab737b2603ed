import MoaiCRDT

/// Carries an edit of a typed value over to the document that it was decoded from, and finds the edit's merge rules.
///
/// Storing the edited value would drop the fields that the type does not know, and respell dates, numbers and sets. So
/// the value is encoded before and after the edit, and only the difference changes the document.
struct TypedEdit {
  /// A part before the edit.
  private struct Origin {
    let old: EncodedPart
    /// Nil if the document lacks the part, so that it had its default.
    let stored: StateValue?
  }

  private struct Identity: Hashable {
    let type: ObjectIdentifier
    let id: StateValue

    init(_ part: EncodedPart) {
      type = ObjectIdentifier(part.type)
      id = part.id ?? part.json.itemID ?? part.json
    }
  }

  /// The edited document.
  private(set) var value = StateValue.null
  /// The rules of the changed parts. The segment `*` stands for a list's items and a dictionary's values.
  var rules: [DocumentPath: EditRule] = [:]

  private let form: StoredForm
  private var path: [UTF8String] = []
  /// The records that the edit has taken from their places, if they are stored in another way than they encode.
  private var removed: [Identity: Origin] = [:]

  init(from old: EncodedPart?, to new: EncodedPart, in stored: StateValue?, form: StoredForm) {
    self.form = form
    let origin = old.map { Origin(old: $0, stored: stored) }
    declareIdentity(of: new, over: origin)
    value = write(new, over: origin)
    // A record may have moved to a place that was written before its removal was known.
    if !removed.isEmpty { value = write(new, over: origin) }
  }

  private mutating func write(_ new: EncodedPart, over origin: Origin?, at segment: UTF8String, isItem: Bool = false)
    -> StateValue
  {
    path.append(segment)
    defer { path.removeLast() }
    // The list's own rule identifies an item.
    if !isItem { declareIdentity(of: new, over: origin) }
    return write(new, over: origin ?? (new.fields == nil || removed.isEmpty ? nil : removed[Identity(new)]))
  }

  /// Makes an edit of an `Identifiable` record conflict with a replacement of that record.
  private mutating func declareIdentity(of new: EncodedPart, over origin: Origin?) {
    guard let id = new.id, new.declaredRule == nil, new.nature == .plain, origin?.stored != nil,
      origin?.old.json != new.json, case let place = DocumentPath(segments: path), rules[place] == nil,
      let field = [new].identifyingField, new.json.objectValue?[field] == id
    else { return }
    rules[place] = .standard(.key(field.string))
  }

  private mutating func write(_ new: EncodedPart, over origin: Origin?) -> StateValue {
    if let stored = origin?.stored, origin?.old.json == new.json { return stored }
    let stored = origin?.stored
    let old = stored == nil ? nil : origin?.old
    let value: StateValue =
      switch new.content {
      case .leaf(let foundation): leaf(new.json, foundation: foundation, over: old?.nature == new.nature ? stored : nil)
      case .record(let fields): record(fields, old: old?.fields, stored: stored?.objectValue)
      case .list(let items): .array(list(items, old: old?.items ?? [], stored: stored?.arrayValue ?? []).map(\.value))
      case .set(let members): set(members, old: old?.items ?? [], stored: stored?.arrayValue ?? [])
      case .dictionary(let entries, let hasCodingKeys):
        dictionary(entries, hasCodingKeys: hasCodingKeys, old: old?.entries ?? [], stored: stored)
      }
    var rule = new.rule(storedAs: value, since: old)
    // The swarm does not know a default, so it would count one once for each concurrent edit.
    if stored == nil, origin?.old.json.isBlank == false || new.hasOwnStart, new.declaredRule != .last { rule = .whole }
    if let rule {
      let place = DocumentPath(segments: path)
      rules[place] = rules[place].map(rule.combined) ?? rule
    }
    return value
  }

  private func leaf(_ portable: StateValue, foundation: StateValue?, over stored: StateValue?) -> StateValue {
    guard let foundation else { return portable }
    if foundation.text == nil, let stored, !stored.isNull {
      return stored.text == nil && stored.isNumber == foundation.isNumber ? foundation : portable
    }
    return form == .foundation ? foundation : portable
  }

  private mutating func record(_ new: [UTF8String: EncodedPart], old: [UTF8String: EncodedPart]?, stored: StateObject?)
    -> StateValue
  {
    let old = stored == nil ? nil : old
    var fields = Dictionary((old == nil ? [] : stored?.fields ?? []).map { ($0.name, $0.value) }) { $1 }
    for (name, part) in (old ?? [:]).sorted(by: { $0.key < $1.key }) where new[name] == nil {
      noteRemoval(Origin(old: part, stored: fields.removeValue(forKey: name)))
    }
    for (name, part) in new.sorted(by: { $0.key < $1.key }) where old?[name]?.json != part.json {
      fields[name] = write(part, over: old?[name].map { Origin(old: $0, stored: stored?[name]) }, at: name)
    }
    return StateValue(fields: fields)
  }

  /// Returns each item with its index in the stored list.
  private mutating func list(_ new: [EncodedPart], old: [EncodedPart], stored: [StateValue])
    -> [(value: StateValue, source: Int?)]
  {
    let sources = ItemPairing(decoded: old, from: stored).sources
    func origin(_ index: Int) -> Origin? { sources[index].map { Origin(old: old[index], stored: stored[$0]) } }
    let edited = ItemPairing(edited: new, from: old)
    for gone in edited.freeCandidates.compactMap(origin) { noteRemoval(gone) }
    return zip(new, edited.sources).map { item, index in
      (write(item, over: index.flatMap(origin), at: "*", isItem: true), index.flatMap { sources[$0] })
    }
  }

  /// The members keep their stored order, and new ones follow them.
  private mutating func set(_ new: [EncodedPart], old: [EncodedPart], stored: [StateValue]) -> StateValue {
    .array(list(new, old: old, stored: stored).sorted { $0.source ?? .max < $1.source ?? .max }.map(\.value))
  }

  private mutating func dictionary(
    _ new: [EncodedPart.Entry], hasCodingKeys: Bool, old: [EncodedPart.Entry], stored: StateValue?
  ) -> StateValue {
    let isFlat = !hasCodingKeys && (stored?.isContainer == true ? stored?.arrayValue != nil : form == .foundation)
    let before = Dictionary(old.map { ($0.key.json, $0.value) }) { $1 }
    let pairs = stored?.pairs ?? stored?.objectValue?.fields.map { (.string($0.name), $0.value) } ?? []
    // If a key is stored in two spellings, the decoder has used the last.
    var places: [StateValue: Int] = [:]
    for (index, (key, _)) in pairs.enumerated() {
      places[before[key] != nil ? key : old.first.flatMap { key.normalized(as: $0.key.type) } ?? key] = index
    }
    func origin(_ key: StateValue) -> Origin? {
      before[key].flatMap { old in places[key].map { Origin(old: old, stored: pairs[$0].1) } }
    }
    let kept = Set(new.map(\.key.json))
    for gone in old.map(\.key.json).filter({ !kept.contains($0) }).compactMap(origin) { noteRemoval(gone) }
    var fields: [UTF8String: StateValue] = [:]
    var flat: [(place: Int, pair: [StateValue])] = []
    for entry in new {
      let place = places[entry.key.json]
      let key = place.map { pairs[$0].0 }
      let value = write(entry.value, over: origin(entry.key.json), at: "*")
      if isFlat {
        let key = key ?? TypedEdit(from: nil, to: entry.key, in: nil, form: .foundation).value
        flat.append((place ?? .max, [key, value]))
      } else {
        fields[key?.text ?? entry.name] = value
      }
    }
    keepEquivalentFields(of: stored?.objectValue, beside: new, old: before, in: &fields)
    return isFlat ? .array(flat.sorted { $0.place < $1.place }.flatMap(\.pair)) : StateValue(fields: fields)
  }

  /// Keeps the stored fields that Swift could not show, because another field's name is canonically equivalent.
  private func keepEquivalentFields(
    of stored: StateObject?, beside new: [EncodedPart.Entry], old: [StateValue: EncodedPart],
    in fields: inout [UTF8String: StateValue]
  ) {
    guard let stored, stored.count > old.count else { return }
    // A changed sum already includes them.
    let kept = new.filter { $0.value.declaredRule != .sum || old[$0.key.json]?.json == $0.value.json }
    let names = Set(kept.map(\.name.string))
    for field in stored.fields where fields[field.name] == nil && names.contains(field.name.string) {
      fields[field.name] = field.value
    }
  }

  private mutating func noteRemoval(_ origin: Origin) {
    guard origin.old.fields != nil, let stored = origin.stored, stored != origin.old.json else { return }
    removed[Identity(origin.old)] = origin
  }
}

extension EditRule {
  /// One rule that is safe for two items of a collection, which share a path.
  fileprivate func combined(with other: EditRule) -> EditRule {
    if self == other || other == .unit { return self }
    return self == .unit ? other : .whole
  }
}

extension StateValue {
  /// Whether it holds nothing that a merge could count twice.
  fileprivate var isBlank: Bool {
    objectValue?.fields.allSatisfy(\.value.isBlank) ?? NumericString(self)?.isZero
      ?? [.null, false, true, 0, "", []].contains(self)
  }
}
