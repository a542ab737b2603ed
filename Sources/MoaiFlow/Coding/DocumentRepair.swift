import MoaiCRDT

/// Lets an edit repair a document that does not fit its type.
///
/// An edit needs a value to start from, and Swift cannot tell whether a closure reads or only assigns its argument. So
/// each damaged part gets two different substitutes. If the edit gives the same result for both, it has replaced every
/// damaged part, and no substitute can reach the swarm.
struct DocumentRepair {
  fileprivate var parts: [(path: DocumentPath, old: StateValue, substitutes: [StateValue])] = []

  /// Two readable versions of a document, which differ in each damaged part. Nil if such a part has no two substitutes.
  static func versions(of stored: StateValue, as type: (some Decodable).Type, defaults: StateValue?)
    -> (first: StateValue, second: StateValue)?
  {
    let decoder = PartDecoder(json: stored, session: .init(), defaults: defaults)
    decoder.session.repair = DocumentRepair()
    guard (try? decoder.decode(type)) != nil, let parts = decoder.session.repair?.parts else { return nil }
    let versions = (0...1).compactMap { version in
      try? parts.map { DocumentChange(path: $0.path, index: nil, line: nil, old: $0.old, new: $0.substitutes[version]) }
        .applied(to: stored)
    }
    return versions.count == 2 ? (versions[0], versions[1]) : nil
  }

  /// Whether an edit's results for the two versions differ because of the substitutes.
  ///
  /// - Parameter repeated: another result for the first version. It shows what differs anyway, such as a new UUID.
  static func resultsDiffer(_ first: StateValue, _ second: StateValue, repeated: StateValue) -> Bool {
    guard first != second, first != repeated else { return first != second }
    let parts = [first, second, repeated].map { $0.arrayValue ?? $0.objectValue?.fields.map(\.value) ?? [] }
    guard parts.allSatisfy({ $0.count == parts[0].count }) else { return true }
    return parts[0].indices.contains { resultsDiffer(parts[0][$0], parts[1][$0], repeated: parts[2][$0]) }
  }
}

/// A type that knows better substitutes than its stored value suggests.
protocol Substitutable {
  /// Candidates in the order of preference. They need not all fit the type.
  static func substitutes(for decoder: PartDecoder) -> [StateValue]
}

extension PartDecoder {
  /// Values of the types that the decoder reads itself. A program's own decoder may trap on invented input.
  private static let scalars: [StateValue] = [
    0, 1, false, true, "2001-01-01T00:00:00Z", "2001-01-02T00:00:00Z", "00000000-0000-0000-0000-000000000000",
    "00000000-0000-0000-0000-000000000001", "", "AA==",
  ]

  var withoutRepair: PartDecoder {
    guard session.repair != nil else { return self }
    return PartDecoder(json: json, session: Session(), defaults: defaults, place: place)
  }

  /// Decodes a part, and records substitutes for the smallest parts of it that do not fit.
  func decodeRepairing<Value: Decodable>(_ type: Value.Type) throws -> Value {
    if let value = try? withoutRepair.decode(type) { return value }
    let known = session.repair?.parts.count ?? 0
    do { return try decodeAsStored(type) } catch {
      session.repair?.parts.removeSubrange(known...)
      let found = substitutes(for: type)
      guard found.count == 2 else { throw error }
      session.repair?.parts.append((DocumentPath(codingPath), json, found.map(\.json)))
      return found[0].value
    }
  }

  /// Up to two different values of the type.
  fileprivate func substitutes<Value: Decodable>(for type: Value.Type) -> [(json: StateValue, value: Value)] {
    var found: [(json: StateValue, value: Value)] = []
    for candidate in candidates(for: type) where found.count < 2 {
      guard let value = try? candidate.decoded(as: type),
        !found.contains(where: { $0.json.normalized(as: type) == candidate.normalized(as: type) })
      else { continue }
      found.append((candidate, value))
    }
    return found
  }

  private func candidates<Value: Decodable>(for type: Value.Type) -> [StateValue] {
    if let type = type as? any Substitutable.Type { return type.substitutes(for: self) + [defaults].compactMap(\.self) }
    if type == String.self || type is any PartDecodable.Type { return PartDecoder.scalars }
    // Two merged changes of an enum leave one field for each case.
    let cases = (json.objectValue?.fields ?? []).map { StateValue(fields: [$0.name: $0.value]) }.filter { candidate in
      (try? candidate.decoded(as: type)).map { Mirror(reflecting: $0).displayStyle == .enum } ?? false
    }
    // Merged bounds of a range can be in the wrong order.
    let ranges = type is any RangeExpression.Type ? json.arrayValue?.map { StateValue.array([$0, $0]) } : nil
    return cases + (ranges ?? []) + ((type as? any CaseIterable.Type)?.firstCases ?? [])
  }
}

extension CaseIterable {
  fileprivate static var firstCases: [StateValue] {
    allCases.prefix(2).compactMap { ($0 as? any Encodable).flatMap { try? StateValue(encoding: $0) } }
  }
}

extension Dictionary: Substitutable where Key: Decodable, Value: Decodable {
  /// The keys and values of a scrambled flat list are still there, but in the wrong places.
  static func substitutes(for decoder: PartDecoder) -> [StateValue] {
    let items = decoder.json.arrayValue ?? []
    let keys = items.filter { (try? $0.decoded(as: Key.self)) != nil }
    let values = items.filter { (try? $0.decoded(as: Value.self)) != nil }
    let key = keys.first ?? decoder.item(0, .null).substitutes(for: Key.self).first?.json
    let value = values.first ?? decoder.item(1, .null).substitutes(for: Value.self).first?.json
    return [.array(zip(keys, values).flatMap { [$0, $1] }), [], [:], .array([key, value].compactMap(\.self))]
  }
}
