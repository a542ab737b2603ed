import MoaiFlow

/// The total cost of several agent turns.
package struct Cost: Equatable, Sendable, CustomStringConvertible {
  package var usage = Usage()
  /// Whether a turn did not report its cost, so that ``usage`` is a lower bound.
  package var isIncomplete = false

  package var isKnown: Bool { usage != Usage() }
  package var description: String { (isIncomplete && isKnown ? "at least " : "") + usage.description }

  func adding(_ other: Cost) -> Cost {
    Cost(usage: usage.adding(other.usage), isIncomplete: isIncomplete || other.isIncomplete)
  }

  package var dollars: Double? { usage.microdollars.map { Double($0) / 1e6 } }

  static let form = JSONRecord<Cost>(
    .nullable("dollars", \.dollars, .number),
    .nullable("tokens", \.usage.tokens, .integer(in: Int64(0)...Amount.largest)),
    .field("has_unknown_cost", \.isIncomplete, .flag, else: false)
  ) { (dollars: Double?, tokens: Int64?, isIncomplete: Bool) in
    Cost(usage: Usage(microdollars: dollars.flatMap(Amount.microdollars), tokens: tokens), isIncomplete: isIncomplete)
  }
}
