import MoaiCRDT

/// A type that ``PartDecoder`` decodes itself, so that it reads every ``StoredForm``.
protocol PartDecodable {
  static func decoded(by decoder: PartDecoder) throws -> Self
}

/// Decodes one part of a document.
struct PartDecoder: Decoder, SingleValueDecodingContainer {
  /// Each level is used only if the earlier ones fail, because a type's own decoder may rely on an error. It may then
  /// look for a field under an older name, or read a long string of digits as a string.
  enum Leniency {
    case exact
    /// A missing field takes its default.
    case defaults
    /// In addition, a string can hold an integer beyond `Int64`.
    case largeIntegers
  }

  /// The state that all parts of one document share.
  final class Session {
    let leniency: Leniency
    var forms: Set<StoredForm> = []
    /// If set, it collects substitutes for the parts that do not fit.
    var repair: DocumentRepair?
    var collections: CollectionCache<DecodedCollection>.Pass?

    init(_ leniency: Leniency = .largeIntegers) { self.leniency = leniency }
  }

  var json: StateValue
  let session: Session
  /// The same part of the initial value.
  var defaults: StateValue?
  var place = CodingPlace.root

  var codingPath: [any CodingKey] { place.keys }
  var userInfo: [CodingUserInfoKey: Any] { [:] }

  func field(_ key: some CodingKey, _ json: StateValue) -> PartDecoder {
    PartDecoder(json: json, session: session, defaults: defaults?[key.stringValue], place: .field(key, in: place))
  }

  func item(_ index: Int, _ json: StateValue) -> PartDecoder {
    PartDecoder(json: json, session: session, place: .item(index, in: place))
  }

  /// Unwraps the result of a conversion, or throws the error that `JSONDecoder` would.
  func expect<Value>(_ expected: @autoclosure () -> String, _ value: Value?) throws -> Value {
    if let value { return value }
    let found = json.isContainer || json.encodedSize > 60 ? json.kindName : json.description
    let context = DecodingError.Context(
      codingPath: codingPath, debugDescription: "Expected \(expected()), not \(found).")
    throw json.isNull ? DecodingError.valueNotFound(Value.self, context) : .typeMismatch(Value.self, context)
  }

  func decodeNil() -> Bool { json.isNull }
  func decode(_ type: Int128.Type) throws -> Int128 { try decodeAsStored(type) }
  func decode(_ type: UInt128.Type) throws -> UInt128 { try decodeAsStored(type) }

  func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
    session.repair == nil ? try decodeAsStored(type) : try decodeRepairing(type)
  }

  func decodeAsStored<Value: Decodable>(_ type: Value.Type) throws -> Value {
    guard let collections = session.collections, collections.handles(type) else { return try decodeUncached(type) }
    let place = CollectionCache<DecodedCollection>.Place(
      path: DocumentPath(codingPath), type: ObjectIdentifier(type), leniency: session.leniency)
    let entry = collections.entry(at: place) {
      $0.json == json
    } convert: {
      let outerForms = exchange(&session.forms, with: [])
      let result = Result<Any, any Error> { try decodeUncached(type) }
      return DecodedCollection(json: json, result: result, forms: exchange(&session.forms, with: outerForms))
    }
    session.forms.formUnion(entry.forms)
    return try expect("\(type)", entry.result.get() as? Value)
  }

  private func decodeUncached<Value: Decodable>(_ type: Value.Type) throws -> Value {
    if type == String.self { return try expect("a string", json.stringValue as? Value) }
    if let known = type as? any PartDecodable.Type { return try expect("\(type)", known.decode(type, by: self)) }
    var decoder = self
    if session.leniency != .exact, defaults?.objectValue == nil, let provider = type as? any DefaultValueProviding.Type
    {
      decoder.defaults = try PartEncoder(isStrict: false).encode(provider.defaultValue).json
    }
    return try Value(from: decoder)
  }

  func singleValueContainer() -> any SingleValueDecodingContainer { self }

  func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
    ItemReader(list: self, items: try expect("an array", json.arrayValue))
  }

  func container<Key>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
    .init(FieldReader(record: self, object: try expect("an object", json.objectValue)))
  }
}

extension PartDecodable {
  fileprivate static func decode<Value>(_ type: Value.Type, by decoder: PartDecoder) throws -> Value? {
    try decoded(by: decoder) as? Value
  }
}

extension PartDecoder {
  private struct FieldReader<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let record: PartDecoder
    let object: StateObject

    var codingPath: [any CodingKey] { record.codingPath }
    var allKeys: [Key] { object.fields.compactMap { Key(stringValue: $0.name.string) } }

    /// Defaults do not count here, so an optional that was cleared stays nil.
    func contains(_ key: Key) -> Bool { object[key.stringValue] != nil }

    private func field(_ key: Key) throws -> PartDecoder {
      if let json = object[key.stringValue] { return record.field(key, json) }
      guard let json = record.defaults?[key.stringValue] else {
        throw DecodingError.keyNotFound(key, .init(codingPath: codingPath, debugDescription: "The field is missing."))
      }
      // A default says nothing about the document's form.
      return PartDecoder(json: json, session: Session(record.session.leniency), place: .field(key, in: record.place))
    }

    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
      try field(key).decode(type)
    }

    func decodeNil(forKey key: Key) throws -> Bool { try field(key).decodeNil() }
    func decode(_ type: Int128.Type, forKey key: Key) throws -> Int128 { try field(key).decode(type) }
    func decode(_ type: UInt128.Type, forKey key: Key) throws -> UInt128 { try field(key).decode(type) }

    func nestedContainer<Nested>(keyedBy type: Nested.Type, forKey key: Key) throws -> KeyedDecodingContainer<Nested> {
      try field(key).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
      try field(key).unkeyedContainer()
    }

    func superDecoder() -> any Decoder {
      record.field(CodingPlace.Key(stringValue: "super"), record.json["super"] ?? .null)
    }

    func superDecoder(forKey key: Key) -> any Decoder { record.field(key, object[key.stringValue] ?? .null) }
  }

  private struct ItemReader: UnkeyedDecodingContainer {
    let list: PartDecoder
    let items: [StateValue]
    var currentIndex = 0

    var codingPath: [any CodingKey] { list.codingPath }
    var count: Int? { items.count }
    var isAtEnd: Bool { currentIndex == items.count }

    /// Advances only if `read` succeeds, so that the caller can try another type.
    private mutating func next<Value>(_ read: (PartDecoder) throws -> Value) throws -> Value {
      guard !isAtEnd else {
        throw DecodingError.valueNotFound(
          Value.self, .init(codingPath: codingPath, debugDescription: "The array has too few items."))
      }
      let value = try read(list.item(currentIndex, items[currentIndex]))
      currentIndex += 1
      return value
    }

    mutating func decodeNil() throws -> Bool { try (isAtEnd || items[currentIndex].isNull) && next { _ in true } }
    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try next { try $0.decode(type) } }
    mutating func decode(_ type: Int128.Type) throws -> Int128 { try next { try $0.decode(type) } }
    mutating func decode(_ type: UInt128.Type) throws -> UInt128 { try next { try $0.decode(type) } }

    mutating func nestedContainer<Key>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
      try next { try $0.container(keyedBy: type) }
    }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
      try next { try $0.unkeyedContainer() }
    }

    mutating func superDecoder() throws -> any Decoder { try next { $0 } }
  }
}
