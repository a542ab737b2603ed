import MoaiCRDT

/// A type that ``PartEncoder`` encodes itself, because its `Encodable` conformance hides what a merge needs to know.
protocol PartEncodable {
  func encoded(by encoder: PartEncoder) throws -> EncodedPart
}

/// Encodes a value as an ``EncodedPart``.
struct PartEncoder {
  /// Whether to refuse a value that `Codable` cannot read back, instead of storing what `JSONEncoder` would.
  let isStrict: Bool
  var place = CodingPlace.root
  var collections: CollectionCache<EncodedCollection>.Pass?

  func field(_ key: some CodingKey) -> PartEncoder {
    PartEncoder(isStrict: isStrict, place: .field(key, in: place), collections: collections)
  }

  func item(_ index: Int) -> PartEncoder {
    PartEncoder(isStrict: isStrict, place: .item(index, in: place), collections: collections)
  }

  func refusal(_ problem: String) -> EncodingError {
    .invalidValue(problem, EncodingError.Context(codingPath: place.keys, debugDescription: problem))
  }

  func encode<Value: Encodable>(_ value: Value) throws -> EncodedPart {
    guard let collections, collections.handles(Value.self), let collection = value as? any CachedCollection else {
      return try encodeUncached(value)
    }
    return try collections.entry(at: .init(path: DocumentPath(place.keys), type: ObjectIdentifier(Value.self))) {
      ($0.isStrict || !isStrict) && collection.sharesStorage(with: $0.source)
    } convert: {
      EncodedCollection(source: value, part: try encodeUncached(value), isStrict: isStrict)
    }.part
  }

  private func encodeUncached<Value: Encodable>(_ value: Value) throws -> EncodedPart {
    var part: EncodedPart
    if Value.self == String.self, let text = value as? String {
      part = EncodedPart(StateValue(text))
    } else if let known = Value.self as? any PartEncodable.Type, let encoded = try known.encode(value, by: self) {
      part = encoded
    } else {
      part = try encodeThroughContainers(value)
    }
    part.type = Value.self
    return part
  }

  private func encodeThroughContainers<Value: Encodable>(_ value: Value) throws -> EncodedPart {
    guard place.depth <= ValueLimits.default.depth else {
      throw refusal("It is nested more than \(ValueLimits.default.depth) levels deep.")
    }
    guard !isStrict || type(of: value) == Value.self else {
      throw refusal("An instance of \(type(of: value)) would read back as \(Value.self). Use an enum for the kinds.")
    }
    let draft = PartDraft(self)
    do { try value.encode(to: draft) } catch { throw error as? EncodingError ?? refusal("\(error)") }
    var part = draft.finished()
    guard part.json.isContainer else { return part }
    if let id = (value as? any Identifiable)?.encodableID, type(of: id) != Value.self { part.id = try? encode(id).json }
    let mirror = Mirror(reflecting: value)
    HandwrittenEncodings.restoreRules(of: mirror, in: &part, by: self)
    if mirror.displayStyle == .enum {
      part.nature = .enumeration(label: mirror.children.first?.label)
    } else if draft.isUnkeyed,
      value is any RangeExpression || part.items.contains(where: { $0.type != part.items[0].type })
    {
      part.nature = .indivisible
    } else if isStrict, part.nature == .plain, PartEncoder.isOpaque(Value.self, part, isUnkeyed: draft.isUnkeyed) {
      part.nature = .opaque
    }
    return part
  }
}

extension PartEncoder {
  /// Whether a type is neither a plain record nor a collection that allows any insertion and removal.
  private static func isOpaque(_ type: Any.Type, _ part: EncodedPart, isUnkeyed: Bool) -> Bool {
    if case .list(let items) = part.content {
      let isPlain = type is any RangeReplaceableCollection.Type || items.identifyingField != nil
      return !isPlain && (isUnkeyed || type is any Collection.Type)
    }
    // The fields of Swift's and Foundation's own types are details of one value.
    let module = _typeName(type, qualified: true).prefix { $0 != "." }
    return ["Swift", "Foundation", "FoundationEssentials"].contains(module)
  }
}

extension PartEncodable {
  /// A cast to `any PartEncodable` would unwrap an optional.
  fileprivate static func encode(_ value: some Encodable, by encoder: PartEncoder) throws -> EncodedPart? {
    try (value as? Self)?.encoded(by: encoder)
  }
}

extension Identifiable {
  fileprivate var encodableID: (any Encodable)? { id as? any Encodable }
}

/// Collects what one call of `encode(to:)` writes.
private final class PartDraft: Encoder, SingleValueEncodingContainer {
  let encoder: PartEncoder
  var fields: [UTF8String: PartDraft] = [:]
  var items: [PartDraft] = []
  private var single: EncodedPart?
  private(set) var isUnkeyed = false

  init(_ encoder: PartEncoder) { self.encoder = encoder }

  var codingPath: [any CodingKey] { encoder.place.keys }
  var userInfo: [CodingUserInfoKey: Any] { [:] }

  func finished() -> EncodedPart {
    if isUnkeyed { return EncodedPart(items: items.map { $0.finished() }) }
    if let single, fields.isEmpty { return single }
    // A type may encode another value first, and then add its own fields.
    var all = single?.fields ?? [:]
    for field in single?.json.objectValue?.fields ?? [] where all[field.name] == nil {
      all[field.name] = EncodedPart(field.value)
    }
    for (name, field) in fields { all[name] = field.finished() }
    return EncodedPart(fields: all)
  }

  func container<Key>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> { .init(FieldWriter<Key>(draft: self)) }
  func singleValueContainer() -> any SingleValueEncodingContainer { self }

  func unkeyedContainer() -> any UnkeyedEncodingContainer {
    isUnkeyed = true
    return ItemWriter(draft: self)
  }

  func encodeNil() { single = EncodedPart(.null) }
  func encode<Value: Encodable>(_ value: Value) throws { single = try encoder.encode(value) }
  func encode(_ value: Int128) throws { single = try encoder.encode(value) }
  func encode(_ value: UInt128) throws { single = try encoder.encode(value) }
}

private struct FieldWriter<Key: CodingKey>: KeyedEncodingContainerProtocol {
  let draft: PartDraft

  var codingPath: [any CodingKey] { draft.codingPath }

  private func field(_ key: some CodingKey) -> PartDraft {
    let field = draft.fields[UTF8String(key.stringValue)] ?? PartDraft(draft.encoder.field(key))
    draft.fields[UTF8String(key.stringValue)] = field
    return field
  }

  func encodeNil(forKey key: Key) { field(key).encodeNil() }
  func encode<Value: Encodable>(_ value: Value, forKey key: Key) throws { try field(key).encode(value) }
  func encode(_ value: Int128, forKey key: Key) throws { try field(key).encode(value) }
  func encode(_ value: UInt128, forKey key: Key) throws { try field(key).encode(value) }

  func encodeIfPresent<Value: Encodable>(_ value: Value?, forKey key: Key) throws {
    try Value?.checkNesting(by: draft.encoder.field(key))
    if let value { try encode(value, forKey: key) }
  }

  func nestedContainer<Nested>(keyedBy type: Nested.Type, forKey key: Key) -> KeyedEncodingContainer<Nested> {
    field(key).container(keyedBy: type)
  }

  func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer { field(key).unkeyedContainer() }
  func superEncoder() -> any Encoder { field(CodingPlace.Key(stringValue: "super")) }
  func superEncoder(forKey key: Key) -> any Encoder { field(key) }
}

private struct ItemWriter: UnkeyedEncodingContainer {
  let draft: PartDraft

  var codingPath: [any CodingKey] { draft.codingPath }
  var count: Int { draft.items.count }

  private func next() -> PartDraft {
    let item = PartDraft(draft.encoder.item(count))
    draft.items.append(item)
    return item
  }

  func encodeNil() { next().encodeNil() }
  func encode<Value: Encodable>(_ value: Value) throws { try next().encode(value) }
  func encode(_ value: Int128) throws { try next().encode(value) }
  func encode(_ value: UInt128) throws { try next().encode(value) }
  func nestedContainer<Key>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> { next().container(keyedBy: type) }
  func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { next().unkeyedContainer() }
  func superEncoder() -> any Encoder { next() }
}
