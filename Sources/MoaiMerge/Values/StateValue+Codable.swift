import MoaiCRDT

/// A value is coded as the JSON that it holds. `JSONDecoder` reads `1.0` as the integer 1.
extension StateValue: Codable {
  public init(from decoder: any Decoder) throws {
    let container = try decoder.singleValueContainer()
    if container.decodeNil() {
      self = .null
    } else if let flag = try? container.decode(Bool.self) {
      self = .bool(flag)
    } else if let integer = try? container.decode(Int64.self) {
      self = .int(integer)
    } else if let number = try? StateValue(finite: container.decode(Double.self)) {
      self = number
    } else if let text = try? container.decode(String.self) {
      self = StateValue(text)
    } else if (try? decoder.unkeyedContainer()) != nil {
      self = .array(try container.decode([StateValue].self))
    } else {
      self = .object(try StateObject(container.decode([String: StateValue].self).map { (UTF8String($0), $1) }))
    }
  }

  public func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    switch self {
    case .null: try container.encodeNil()
    case .bool(let flag): try container.encode(flag)
    case .int(let integer): try container.encode(integer)
    case .double(let number): try container.encode(number)
    case .string(let text): try container.encode(text.string)
    case .array(let items): try container.encode(items)
    case .object(let object): try container.encode(Dictionary(object.fields.map { ($0.name.string, $0.value) }) { $1 })
    }
  }
}
