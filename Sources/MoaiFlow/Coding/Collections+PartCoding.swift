import MoaiCRDT

private protocol AnyOptional {}
extension Optional: AnyOptional {}

extension Optional: PartEncodable where Wrapped: Encodable {
  static func checkNesting(by encoder: PartEncoder) throws {
    guard encoder.isStrict, Wrapped.self is any AnyOptional.Type else { return }
    throw encoder.refusal("JSON cannot tell the two nils of \(Self.self) apart. Use an enum with three cases.")
  }

  func encoded(by encoder: PartEncoder) throws -> EncodedPart {
    try Self.checkNesting(by: encoder)
    return try map(encoder.encode) ?? EncodedPart(.null)
  }
}

extension Array: PartEncodable where Element: Encodable {
  func encoded(by encoder: PartEncoder) throws -> EncodedPart {
    let list = EncodedPart(items: try indices.map { try encoder.item($0).encode(self[$0]) })
    try list.checkRulesOfItems(Element.self, by: encoder)
    return list
  }
}

extension Set: PartEncodable where Element: Encodable {
  func encoded(by encoder: PartEncoder) throws -> EncodedPart {
    let set = EncodedPart(members: try enumerated().map { try encoder.item($0).encode($1) })
    try set.checkRulesOfItems(Element.self, by: encoder)
    return set
  }
}

extension EncodedPart {
  fileprivate func checkRulesOfItems(_ type: Any.Type, by encoder: PartEncoder) throws {
    guard encoder.isStrict, hasDeclaredRules, items.identifyingField == nil else { return }
    throw encoder.refusal(
      "The merge rules in \(type) cannot apply, because it has no ID. Use a struct with a stored `id`.")
  }
}

extension Dictionary: PartEncodable where Key: Encodable, Value: Encodable {
  func encoded(by encoder: PartEncoder) throws -> EncodedPart {
    let hasCodingKeys = Key.self is any CodingKeyRepresentable.Type
    let entries = try map { key, value in
      let name = hasCodingKeys ? (key as? any CodingKeyRepresentable)?.codingKey.stringValue : nil
      var entry = EncodedPart.Entry(key: try name.map(encoder.encode) ?? encoder.encode(key), value: EncodedPart(.null))
      entry.value = try encoder.field(CodingPlace.Key(stringValue: entry.name.string)).encode(value)
      return entry
    }
    do { return try EncodedPart(entries: entries, hasCodingKeys: hasCodingKeys) } catch {
      throw encoder.refusal("Two keys are encoded as \"\(error.name)\".")
    }
  }
}

extension Dictionary: PartDecodable where Key: Decodable, Value: Decodable {
  static func decoded(by decoder: PartDecoder) throws -> Self {
    let codingKey = Key.self as? any CodingKeyRepresentable.Type
    var result = Self()
    if codingKey == nil, let pairs = decoder.json.pairs {
      decoder.session.forms.insert(.foundation)
      for (index, (key, value)) in pairs.enumerated() {
        let key = try decoder.item(2 * index, key).withoutRepair.decode(Key.self)
        result.updateValue(try decoder.item(2 * index + 1, value).decode(Value.self), forKey: key)
      }
      return result
    }
    for field in try decoder.expect("a dictionary", decoder.json.objectValue).fields {
      let name = CodingPlace.Key(stringValue: field.name.string)
      let source = decoder.field(name, .string(field.name)).withoutRepair
      let key = if let codingKey { codingKey.init(codingKey: name) as? Key } else { source.key(Key.self) }
      let value = try decoder.field(name, field.value).decode(Value.self)
      let found = try source.expect("a key of the type \(Key.self)", key)
      // Of two equal keys, the last one must give both the spelling and the value.
      result.removeValue(forKey: found)
      result.updateValue(value, forKey: found)
    }
    if codingKey == nil { decoder.session.forms.insert(.portable) }
    return result
  }
}

extension PartDecoder {
  /// Reads a dictionary's key. In an object, a key that is not a string is stored as its JSON text.
  func key<Key: Decodable>(_ type: Key.Type) -> Key? {
    do { return try decode(type) } catch {
      guard let text = json.stringValue, let parsed = try? JSONParser().parse(text) else { return nil }
      return try? PartDecoder(json: parsed, session: session).decode(type)
    }
  }
}
