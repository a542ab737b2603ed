import MoaiCRDT

typealias PartCodable = PartEncodable & PartDecodable

extension StateValue: PartCodable {
  func encoded(by encoder: PartEncoder) -> EncodedPart { EncodedPart(self) }
  static func decoded(by decoder: PartDecoder) -> Self { decoder.json }
}

extension Bool: PartCodable {
  func encoded(by encoder: PartEncoder) -> EncodedPart { EncodedPart(.bool(self)) }
  static func decoded(by decoder: PartDecoder) throws -> Self {
    try decoder.expect("a boolean", decoder.json.boolValue)
  }
}

/// An integer that does not fit in 64 signed bits is stored as a string.
extension PartEncodable where Self: FixedWidthInteger {
  func encoded(by encoder: PartEncoder) -> EncodedPart {
    Int64(exactly: self).map { EncodedPart(.int($0)) } ?? EncodedPart(StateValue(description), nature: .number)
  }

  static func decoded(by decoder: PartDecoder) throws -> Self {
    let number: Self? =
      switch decoder.json {
      case .int(let number): Self(exactly: number)
      case .double(let number): Self(exactly: number)
      case .string(let text) where decoder.session.leniency == .largeIntegers && Int64(text.string) == nil:
        Self(text.string)
      default: nil
      }
    return try decoder.expect("an integer that fits \(Self.self)", number)
  }
}

extension Int: PartCodable {}
extension Int8: PartCodable {}
extension Int16: PartCodable {}
extension Int32: PartCodable {}
extension Int64: PartCodable {}
extension Int128: PartCodable {}
extension UInt: PartCodable {}
extension UInt8: PartCodable {}
extension UInt16: PartCodable {}
extension UInt32: PartCodable {}
extension UInt64: PartCodable {}
extension UInt128: PartCodable {}

extension Double: PartCodable {
  func encoded(by encoder: PartEncoder) throws -> EncodedPart {
    guard let json = StateValue(finite: self) else { throw encoder.refusal("JSON cannot hold \(self).") }
    return EncodedPart(abs(self) < 0x1p53 ? json.withIntegers : json)
  }

  static func decoded(by decoder: PartDecoder) throws -> Self {
    try decoder.expect("a number", decoder.json.approximateNumber)
  }
}

/// It passes through its text, so that 0.1 is stored as 0.1.
extension Float: PartCodable {
  func encoded(by encoder: PartEncoder) throws -> EncodedPart { try (Double(description) ?? .nan).encoded(by: encoder) }

  static func decoded(by decoder: PartDecoder) throws -> Self {
    let number = Float(try Double.decoded(by: decoder).description)
    return try decoder.expect("a number that fits Float", number?.isFinite == true ? number : nil)
  }
}

extension Duration: PartCodable {
  func encoded(by encoder: PartEncoder) throws -> EncodedPart {
    guard let text = NumericString.duration(attoseconds: attoseconds) else {
      throw encoder.refusal("The duration is too long.")
    }
    let low = Int64(exactly: UInt64(truncatingIfNeeded: attoseconds))
    let halves = low.map { StateValue.array([.int(Int64(attoseconds >> 64)), .int($0)]) }
    return EncodedPart(StateValue(text), foundation: halves, nature: .indivisible)
  }

  static func decoded(by decoder: PartDecoder) throws -> Self {
    if decoder.json.arrayValue != nil {
      decoder.session.forms.insert(.foundation)
      return try Duration(from: decoder)
    }
    // A number counts seconds, as in pydantic.
    let text = NumericString(decoder.json.isNumber ? StateValue(decoder.json.description) : decoder.json)
    let attoseconds = try decoder.expect("a duration such as \"PT1.5S\"", text?.units(scale: 18))
    decoder.session.forms.insert(.portable)
    return Duration(attoseconds: attoseconds)
  }
}
