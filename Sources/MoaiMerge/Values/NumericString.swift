import MoaiCRDT

/// A decimal number or an ISO 8601 duration in a string, as typed clients store `Decimal` and `timedelta`.
///
/// Arithmetic is exact. It gives nil if a result needs more than 38 digits.
package struct NumericString {
  private static let byteLimit = 200
  private static let exponentLimit = 200
  private static let secondsPerDay: Int128 = 86_400
  /// As in pydantic, a year has 365 days and a month has 30.
  private static let dateUnits: [Character: Int128] = [
    "Y": 365 * 86_400, "M": 30 * 86_400, "W": 7 * 86_400, "D": 86_400,
  ]
  private static let timeUnits: [Character: Int128] = ["H": 3_600, "M": 60, "S": 1]

  /// In seconds for a duration. Nil if it has too many digits.
  private let amount: FixedPoint?
  package let isDuration: Bool

  /// Nil unless the value is a string of one of the two forms.
  package init?(_ value: StateValue?) {
    guard let text = value?.text, text.count <= NumericString.byteLimit else { return nil }
    self.init(text.string[...])
  }

  private init?(_ text: Substring) {
    let sign: Int128 = text.first == "-" ? -1 : 1
    let unsigned = text.first == "-" || text.first == "+" ? text.dropFirst() : text
    isDuration = unsigned.first == "P"
    guard let parsed = isDuration ? Self.duration(unsigned.dropFirst()) : Self.decimal(unsigned) else { return nil }
    amount = parsed.amount?.multiplied(by: sign)
  }

  /// Whether the value is a string such as `1/3` or `1+2j`. Such numbers can conflict, but cannot be added.
  static func isFractionOrComplex(_ value: StateValue) -> Bool {
    guard let text = value.text, text.count <= byteLimit else { return false }
    func isDecimal(_ part: Substring) -> Bool { NumericString(part)?.isDuration == false }
    let halves = text.string.split(separator: "/", omittingEmptySubsequences: false)
    if halves.count > 1 { return halves.count == 2 && halves.allSatisfy(isDecimal) }
    guard halves[0].last == "j" else { return false }
    let terms = halves[0].dropLast()
    // Each term has at most two signs, one of them in its exponent.
    let signs = terms.indices.filter { terms[$0] == "+" || terms[$0] == "-" }.prefix(3)
    return isDecimal(terms) || signs.contains { isDecimal(terms[..<$0]) && isDecimal(terms[$0...]) }
  }

  package var isZero: Bool { amount?.units == 0 }

  package var approximateAmount: Double? { amount.flatMap { Double($0.text) } }

  /// The amount times 10 to the power of `scale`, rounded toward zero. Nil if that needs more than 38 digits.
  package func units(scale: Int) -> Int128? {
    guard let amount, amount.scale > scale else { return amount?.rescaled(to: scale)?.units }
    return (scale..<amount.scale).reduce(amount.units) { units, _ in units / 10 }
  }

  /// A duration as pydantic writes it, such as `P1DT2.5S`.
  package static func duration(attoseconds: Int128) -> String? {
    durationText(FixedPoint(units: attoseconds, scale: 18))
  }

  /// Returns `value + new - old` as a string. A term can also be a number, which beside a duration must be 0.
  package static func sum(_ value: StateValue, adding new: StateValue, minus old: StateValue = 0) -> StateValue? {
    let terms = [value, new, old].compactMap {
      $0.isNumber ? NumericString(JSONWriter.text($0)[...]) : NumericString($0)
    }
    let isDuration = terms.contains(where: \.isDuration)
    guard terms.count == 3, terms.allSatisfy({ $0.isDuration == isDuration || $0.isZero }),
      let sum = terms[0].amount?.adding(terms[1].amount)?.adding(terms[2].amount?.multiplied(by: -1))
    else { return .none }
    return (isDuration ? durationText(sum) : sum.text).map { StateValue($0) }
  }

  /// A well-formed number, whose amount is nil if it has too many digits.
  private struct Parsed {
    let amount: FixedPoint?
  }

  private static func decimal(_ text: Substring) -> Parsed? {
    let parts = text.split(omittingEmptySubsequences: false) { $0 == "e" || $0 == "E" }
    let halves = parts[0].split(separator: ".", omittingEmptySubsequences: false)
    let digits = halves.joined()
    guard parts.count <= 2, halves.count <= 2, !digits.isEmpty, digits.utf8.allSatisfy(\.isDecimalDigit),
      let exponent = parts.count == 2 ? Int32(parts[1]).map(Int.init) : 0
    else { return nil }
    guard let units = Int128(digits), abs(exponent) <= exponentLimit else { return Parsed(amount: nil) }
    let amount = FixedPoint(units: units, scale: (halves.count == 2 ? halves[1].count : 0) - exponent)
    return Parsed(amount: amount.rescaled(to: max(0, amount.scale)))
  }

  private static func duration(_ text: Substring) -> Parsed? {
    let halves = text.split(separator: "T", omittingEmptySubsequences: false)
    guard halves.count <= 2, halves.last?.isEmpty == false else { return nil }
    var total: FixedPoint? = FixedPoint(units: 0, scale: 0)
    for (half, units) in zip(halves, [dateUnits, timeUnits]) {
      var rest = half
      while !rest.isEmpty {
        let number = rest.prefix { !$0.isLetter }
        rest = rest.dropFirst(number.count)
        guard let unit = rest.popFirst().flatMap({ units[$0] }), let count = decimal(number) else { return nil }
        total = total?.adding(count.amount?.multiplied(by: unit))
      }
    }
    return Parsed(amount: total)
  }

  private static func durationText(_ seconds: FixedPoint) -> String? {
    guard let one = FixedPoint(units: 1, scale: 0).rescaled(to: seconds.scale)?.units,
      let length = seconds.multiplied(by: seconds.units < 0 ? -1 : 1)
    else { return nil }
    let whole = length.units / one
    var rest = FixedPoint(units: whole % 60 * one + length.units % one, scale: seconds.scale)
    while rest.scale > 0, rest.units % 10 == 0 { rest = FixedPoint(units: rest.units / 10, scale: rest.scale - 1) }
    func part(_ count: Int128, _ unit: String) -> String { count == 0 ? "" : "\(count)\(unit)" }
    let date = part(whole / secondsPerDay / 365, "Y") + part(whole / secondsPerDay % 365, "D")
    var time = part(whole % secondsPerDay / 3_600, "H") + part(whole % 3_600 / 60, "M")
    if rest.units != 0 || length.units == 0 { time += rest.text + "S" }
    return (seconds.units < 0 ? "-P" : "P") + date + (time.isEmpty ? "" : "T" + time)
  }
}

/// The number `units / 10^scale`. An operation that overflows gives nil.
private struct FixedPoint {
  let units: Int128
  let scale: Int

  func multiplied(by factor: Int128) -> FixedPoint? {
    let product = units.multipliedReportingOverflow(by: factor)
    return product.overflow ? nil : FixedPoint(units: product.partialValue, scale: scale)
  }

  /// - Parameter target: at least the current scale.
  func rescaled(to target: Int) -> FixedPoint? {
    (scale..<target).reduce(Optional(self)) { number, _ in number?.multiplied(by: 10) }
      .map { FixedPoint(units: $0.units, scale: target) }
  }

  func adding(_ other: FixedPoint?) -> FixedPoint? {
    guard let other, let left = rescaled(to: max(scale, other.scale)), let right = other.rescaled(to: left.scale)
    else { return nil }
    let sum = left.units.addingReportingOverflow(right.units)
    return sum.overflow ? nil : FixedPoint(units: sum.partialValue, scale: left.scale)
  }

  /// Without an exponent.
  var text: String {
    let digits = "\(units.magnitude)"
    let padded = String(repeating: "0", count: max(0, scale + 1 - digits.count)) + digits
    return (units < 0 ? "-" : "") + String(padded.dropLast(scale)) + (scale > 0 ? ".\(padded.suffix(scale))" : "")
  }
}

extension StateValue {
  /// Whether it is a number or a ``NumericString``.
  package var isNumeric: Bool { isNumber || NumericString(self) != nil }
}
