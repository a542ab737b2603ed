import MoaiCRDT

/// A version is coded as its ``json``, so a resolved version can be stored and used in a later resolution.
extension StateVersion: Codable {
  /// `JSONEncoder` writes `2.0` as `2`, and Swift's dictionaries join names that differ only in their Unicode form.
  /// That would change a resolution, so such a version also has its exact JSON text in this field.
  private static let exactField: UTF8String = "exact_json"

  public init(from decoder: any Decoder) throws {
    var json = try StateValue(from: decoder)
    do {
      let limits = ValueLimits(encodedBytes: ValueLimits.largestBytes)
      if let text = json.objectValue?[Self.exactField]?.stringValue { json = try JSONParser().parse(text) }
      try self.init(json: json, limits: limits)
    } catch {
      throw DecodingError.dataCorrupted(
        .init(codingPath: decoder.codingPath, debugDescription: "\(error)", underlyingError: error))
    }
  }

  public func encode(to encoder: any Encoder) throws {
    let object = jsonObject
    let isExact = StateValue.object(object).survivesCoding
    try StateValue.object(isExact ? object : object.setting(Self.exactField, to: StateValue(json.description)))
      .encode(to: encoder)
  }
}

extension StateValue {
  fileprivate var survivesCoding: Bool {
    switch self {
    case .double(let number): number != number.rounded()
    case .array(let items): items.allSatisfy(\.survivesCoding)
    case .object(let object):
      Set(object.fields.map(\.name.string)).count == object.count && object.fields.allSatisfy(\.value.survivesCoding)
    case .null, .bool, .int, .string: true
    }
  }
}
