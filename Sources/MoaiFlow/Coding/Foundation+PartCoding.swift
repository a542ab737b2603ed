import MoaiCRDT

#if canImport(FoundationEssentials)
  import FoundationEssentials
#else
  import Foundation
#endif

extension Decimal: PartCodable {
  func encoded(by encoder: PartEncoder) throws -> EncodedPart {
    guard !isNaN else { throw encoder.refusal("JSON cannot hold NaN.") }
    let number = try? JSONParser().parse(description)
    let isExact = number.flatMap { Decimal(string: $0.description) } == self
    return EncodedPart(StateValue(description), foundation: isExact ? number : nil, nature: .number)
  }

  static func decoded(by decoder: PartDecoder) throws -> Self {
    let json = decoder.json
    // `Decimal(string:)` alone would accept "12 apples".
    let isDecimal = json.isNumber || NumericString(json)?.isDuration == false
    let number = try decoder.expect(
      "a decimal", isDecimal ? Decimal(string: json.stringValue ?? json.description) : nil)
    decoder.session.forms.insert(json.isNumber ? .foundation : .portable)
    return number
  }
}

extension UUID: PartCodable {
  func encoded(by encoder: PartEncoder) -> EncodedPart {
    EncodedPart(StateValue(uuidString.lowercased()), foundation: StateValue(uuidString))
  }

  static func decoded(by decoder: PartDecoder) throws -> Self {
    let text = decoder.json.stringValue ?? ""
    let id = try decoder.expect("a UUID", UUID(uuidString: text))
    if text.contains(where: \.isUppercase) { decoder.session.forms.insert(.foundation) }
    return id
  }
}

extension URL: PartCodable {
  func encoded(by encoder: PartEncoder) -> EncodedPart { EncodedPart(StateValue(absoluteString), nature: .indivisible) }

  static func decoded(by decoder: PartDecoder) throws -> Self {
    try decoder.expect("a URL", decoder.json.stringValue.flatMap { URL(string: $0) })
  }
}

extension Data: PartCodable {
  func encoded(by encoder: PartEncoder) -> EncodedPart {
    EncodedPart(StateValue(base64EncodedString()), nature: .indivisible)
  }

  static func decoded(by decoder: PartDecoder) throws -> Self {
    try decoder.expect("Base64", decoder.json.stringValue.flatMap { Data(base64Encoded: $0) })
  }
}

/// A date is an RFC 3339 time in milliseconds if that is exact, and otherwise has nine or more decimals.
extension Date: PartCodable {
  private static let inSeconds = ISO8601FormatStyle()
  private static let inMilliseconds = ISO8601FormatStyle(includingFractionalSeconds: true)
  /// Foundation rounds a fraction twice. So one with this many digits is converted here, as a fixed-point number.
  private static let exactDigits = 9...24
  private static let unitsPerSecond: Int128 = 1_000_000_000_000_000_000_000_000

  func encoded(by encoder: PartEncoder) throws -> EncodedPart {
    let seconds = timeIntervalSinceReferenceDate
    guard self >= .distantPast, timeIntervalSince1970 < 253_402_300_800,
      let units = NumericString(StateValue(seconds.description))?.units(scale: Date.exactDigits.upperBound)
    else { throw encoder.refusal("A date must be in the years 1 to 9999.") }
    // The format truncates.
    let short = Date.inMilliseconds.format(self + 0.0005)
    if Date(rfc3339: short) == self { return EncodedPart(StateValue(short)) }
    let whole = seconds.rounded(.down)
    // The added second keeps the fraction's leading zeros.
    var fraction = String(units - Int128(whole - 1) * Date.unitsPerSecond).dropFirst()
    while fraction.count > Date.exactDigits.lowerBound, fraction.last == "0" { fraction.removeLast() }
    let start = Date.inSeconds.format(Date(timeIntervalSinceReferenceDate: whole)).dropLast()
    return EncodedPart(StateValue("\(start).\(fraction)Z"))
  }

  static func decoded(by decoder: PartDecoder) throws -> Self {
    // A time without an offset counts as UTC.
    let date = decoder.json.stringValue.flatMap { Date(rfc3339: $0) ?? Date(rfc3339: $0 + "Z") }
    return try decoder.expect("an RFC 3339 time", date)
  }

  private init?(rfc3339 text: String) {
    let start = text.prefix { $0 != "." }
    let fraction = text[start.endIndex...].dropFirst().prefix { "0"..."9" ~= $0 }
    guard Date.exactDigits ~= fraction.count else {
      guard let date = try? (fraction.isEmpty ? Date.inSeconds : Date.inMilliseconds).parse(text) else { return nil }
      self = date
      return
    }
    let scale = Date.exactDigits.upperBound
    guard let whole = try? Date.inSeconds.parse("\(start)\(text[fraction.endIndex...])").timeIntervalSinceReferenceDate,
      abs(whole) < 1e13, let rest = NumericString(StateValue("0.\(fraction)"))?.units(scale: scale),
      let seconds = Double("\(Int128(whole) * Date.unitsPerSecond + rest)e-\(scale)")
    else { return nil }
    self.init(timeIntervalSinceReferenceDate: seconds)
  }
}
