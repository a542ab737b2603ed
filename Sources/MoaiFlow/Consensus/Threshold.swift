/// A share of votes that is needed, as an exact fraction (rule §8.4).
public struct Threshold: Sendable, Hashable {
  public let numerator: Int64
  public let denominator: Int64
  /// Whether the fraction itself is too little.
  public let isExclusive: Bool

  /// More than half.
  public static let simple = Threshold(1, 2, isExclusive: true)
  /// Two thirds at least.
  public static let supermajority = Threshold(2, 3)
  /// Three quarters at least.
  public static let strong = Threshold(3, 4)
  /// All.
  public static let unanimous = Threshold(1, 1)

  package static let denominators: ClosedRange<Int64> = 1...1_000_000

  private init(_ numerator: Int64, _ denominator: Int64, isExclusive: Bool = false) {
    self.numerator = numerator
    self.denominator = denominator
    self.isExclusive = isExclusive
  }

  /// At least `numerator` of `denominator`; nil unless 0 ≤ numerator ≤ denominator ≤ 10⁶.
  public init?(_ numerator: Int64, of denominator: Int64) {
    guard Threshold.denominators ~= denominator, 0...denominator ~= numerator else { return nil }
    self.init(numerator, denominator)
  }

  /// One of those with a name; nil for any other.
  public init?(name: String) {
    guard let preset = Threshold.presets.first(where: { $0.name == name }) else { return nil }
    self = preset.threshold
  }

  /// Nil: it has none.
  public var name: String? { Threshold.presets.first { $0.threshold == self }?.name }

  private static let presets: [(name: String, threshold: Threshold)] = [
    ("simple", .simple), ("supermajority", .supermajority), ("strong", .strong), ("unanimous", .unanimous),
  ]

  /// Whether `part` of `whole` is enough. Both are at least 0, and `part` is at most `whole`; no rounding, and no overflow.
  func isMet(by part: Int64, of whole: Int64) -> Bool {
    let have = part.multipliedFullWidth(by: denominator)
    let need = whole.multipliedFullWidth(by: numerator)
    return (have.high, have.low) > (need.high, need.low)
      || !isExclusive && (have.high, have.low) == (need.high, need.low)
  }
}

extension Threshold: CustomStringConvertible {
  public var description: String { name ?? "\(numerator)/\(denominator)" }
}
