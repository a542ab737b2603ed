import Foundation

/// A number of dollars or of tokens.
package struct Amount: Equatable, Sendable, CustomStringConvertible {
  package enum Unit: String, Sendable { case dollars, tokens }

  /// Far above any real amount, and far enough below `Int64.max` for sums.
  static let largest: Int64 = 1_000_000_000_000_000

  package let unit: Unit
  /// Millionths of a dollar, or tokens.
  package let value: Int64

  package init(_ value: Int64, _ unit: Unit) { (self.value, self.unit) = (value, unit) }

  /// Reads dollars such as `20`, `$0.50` or `20 USD`, or tokens such as `500k tokens` or `2M tokens`.
  package init?(_ text: some StringProtocol) {
    let text = text.lowercased().filter { !$0.isWhitespace }
    if let match = text.wholeMatch(of: /([0-9]+(?:\.[0-9]+)?)([km]?)tokens?/), let count = Double(match.1) {
      let tokens = count * (match.2 == "k" ? 1e3 : match.2 == "m" ? 1e6 : 1)
      guard tokens <= Double(Amount.largest) else { return nil }
      self.init(Int64(tokens.rounded()), .tokens)
    } else if let match = text.wholeMatch(of: /\$?([0-9]*\.?[0-9]+)(?:usd|dollars?)?/),
      let value = Double(match.1).flatMap(Amount.microdollars)
    {
      self.init(value, .dollars)
    } else {
      return nil
    }
  }

  static func microdollars(_ dollars: Double) -> Int64? {
    0...Double(largest) ~= dollars * 1e6 ? Int64((dollars * 1e6).rounded()) : nil
  }

  /// The exact number, without its unit.
  var number: String { unit == .tokens ? "\(value)" : String(format: "%.6f", Double(value) / 1e6) }

  package var description: String {
    switch unit {
    case .dollars: String(format: value > 0 && value < 10_000 ? "$%.4f" : "$%.2f", Double(value) / 1e6)
    case .tokens where value >= 1_000_000: String(format: "%.1fM tokens", Double(value) / 1e6)
    case .tokens where value >= 10_000: "\(value / 1_000)k tokens"
    case .tokens: "\(value) tokens"
    }
  }
}

/// What an agent has spent. Nil means unknown, which is not the same as zero.
package struct Usage: Equatable, Sendable, CustomStringConvertible {
  package static let zero = Usage(microdollars: 0, tokens: 0)

  package var microdollars: Int64?
  /// Input and output, including cached input.
  package var tokens: Int64?

  package init(microdollars: Int64? = nil, tokens: Int64? = nil) {
    (self.microdollars, self.tokens) = (microdollars, tokens)
  }

  init(_ amount: Amount) { if amount.unit == .dollars { microdollars = amount.value } else { tokens = amount.value } }

  subscript(unit: Amount.Unit) -> Int64? { unit == .dollars ? microdollars : tokens }

  package func adding(_ other: Usage) -> Usage {
    func sum(_ first: Int64?, _ second: Int64?) -> Int64? {
      first == nil && second == nil ? nil : min((first ?? 0) + (second ?? 0), Amount.largest)
    }
    return Usage(microdollars: sum(microdollars, other.microdollars), tokens: sum(tokens, other.tokens))
  }

  /// The growth of running totals. A total that has fallen was restarted at zero.
  func since(_ earlier: Usage) -> Usage {
    func growth(_ now: Int64?, _ before: Int64?) -> Int64? { now.map { $0 >= before ?? 0 ? $0 - (before ?? 0) : $0 } }
    return Usage(microdollars: growth(microdollars, earlier.microdollars), tokens: growth(tokens, earlier.tokens))
  }

  package var description: String {
    (microdollars.map { Amount($0, .dollars) } ?? tokens.map { Amount($0, .tokens) })?.description ?? "unknown"
  }
}

/// A model's prices, in dollars for a million tokens.
package struct TokenPrice: Equatable, Sendable {
  /// Providers that report cache writes charge this many times the price of input for them.
  private static let cacheWriteFactor = 1.25

  private let input: Double
  private let output: Double
  private let cached: Double

  /// Reads `INPUT,OUTPUT` or `INPUT,OUTPUT,CACHED`.
  package init?(_ text: String) {
    let prices = text.split(separator: ",").map { Double($0.filter { !$0.isWhitespace && $0 != "$" }) ?? -1 }
    guard 2...3 ~= prices.count, prices.allSatisfy({ 0...100_000 ~= $0 }), prices[0] + prices[1] > 0 else { return nil }
    (input, output, cached) = (prices[0], prices[1], prices.count == 3 ? prices[2] : prices[0])
  }

  /// - Parameter input: includes the tokens that were read from the cache and those that were written to it.
  func microdollars(input: Int64, cached: Int64, written: Int64, output: Int64) -> Int64 {
    let cached = min(cached, input)
    let written = min(written, input - cached)
    let fresh = Double(input - cached - written) + Double(written) * TokenPrice.cacheWriteFactor
    let cost = fresh * self.input + Double(cached) * self.cached + Double(output) * self.output
    return Int64(min(cost.rounded(.up), Double(Amount.largest)))
  }
}
