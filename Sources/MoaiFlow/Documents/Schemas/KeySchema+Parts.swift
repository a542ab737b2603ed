import MoaiCRDT

// Looks up a schema's declarations for a part of a value. A declaration in any alternative counts.
extension KeySchema {
  /// The most subschemas that one lookup visits at each level.
  private static let lookupLimit = 256

  /// Whether the part has a minimum or a maximum.
  func hasBound(at steps: [PathStep]) -> Bool {
    let keywords = CompiledSchema.Bound.allCases.map(\.rawValue) + [DecimalText.keyword]
    return subschemas(at: steps).contains { schema in keywords.contains { schema[$0] != nil } }
  }

  /// Whether the part's default is a number other than 0.
  func hasNonzeroDefault(at steps: [PathStep]) -> Bool {
    subschemas(at: steps).contains { $0["default"]?.amount ?? 0 != 0 }
  }

  private func subschemas(at steps: [PathStep]) -> [StateValue] {
    steps.reduce(expanding([json])) { schemas, step in expanding(schemas.flatMap { $0.subschemas(for: step) }) }
  }

  /// The schemas with those that they refer to, and with their alternatives.
  private func expanding(_ schemas: [StateValue]) -> [StateValue] {
    var all = schemas
    var next = 0
    while next < min(all.count, KeySchema.lookupLimit) {
      let schema = all[next]
      next += 1
      for keyword in ["allOf", "anyOf", "oneOf"] { all += schema[keyword]?.arrayValue ?? [] }
      guard let path = schema["$ref"]?.text.flatMap(SchemaCompiler.path(ofReference:)) else { continue }
      if let target = json[path: path] { all.append(target) }
    }
    return Array(all.prefix(KeySchema.lookupLimit))
  }
}

extension StateValue {
  /// The subschemas of this schema that apply to a field or an item.
  fileprivate func subschemas(for step: PathStep) -> [StateValue] {
    switch step {
    case .field(let name):
      var budget = ValidationBudget(ValidationBudget.limit)
      let matching = (self["patternProperties"]?.objectValue?.fields ?? []).filter { field in
        (try? TextPattern(field.name.string).matches(name, within: &budget)) == true
      }
      let found = [self["properties"]?.objectValue?[name]].compactMap(\.self) + matching.map(\.value)
      return found.isEmpty ? [self["additionalProperties"]].compactMap(\.self) : found
    case .index(let index), .gap(let index):
      let tuple = self["prefixItems"]?.arrayValue ?? self["items"]?.arrayValue ?? []
      return index < tuple.count ? [tuple[index]] : [self["additionalItems"] ?? self["items"]].compactMap(\.self)
    }
  }
}
