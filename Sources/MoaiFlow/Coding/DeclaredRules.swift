import MoaiCRDT

#if canImport(FoundationEssentials)
  public import FoundationEssentials
#else
  public import Foundation
#endif

/// A property wrapper that declares how concurrent edits of a field merge.
///
/// The wrappers are ``Summed``, ``SharedText``, ``Latest`` and ``Indivisible``. Every coder sees only the wrapped value.
/// Each edit of a ``SharedDocument`` carries the rules of the fields that it changes, so they need no policy.
public protocol MergeRuleWrapper: Codable {
  associatedtype Value: Codable

  var wrappedValue: Value { get }
  init(wrappedValue: Value)
}

/// A number to which concurrent additions and subtractions all apply. In a dictionary, each value is such a number.
///
///     @Summed var cost: Decimal = 0
///     @Summed var tokensByModel: [String: Int] = [:]
@propertyWrapper public struct Summed<Value: Summable>: MergeRuleWrapper, Hashable {
  public var wrappedValue: Value
  /// The value at its creation, which is usually the property's default.
  fileprivate let start: Value

  public init(wrappedValue: Value) {
    self.wrappedValue = wrappedValue
    start = wrappedValue
  }

  public static func == (left: Self, right: Self) -> Bool { left.wrappedValue == right.wrappedValue }
  public func hash(into hasher: inout Hasher) { hasher.combine(wrappedValue) }
}

extension Summed: CustomReflectable {
  public var customMirror: Mirror { Mirror(self, children: ["wrappedValue": wrappedValue], displayStyle: .struct) }
}

/// A text whose concurrent edits merge by characters. Only overlapping replacements conflict.
@propertyWrapper public struct SharedText: MergeRuleWrapper, Hashable, Sendable {
  public var wrappedValue: String

  public init(wrappedValue: String) { self.wrappedValue = wrappedValue }
}

/// A value of which the edit that reaches the swarm last wins, such as a time of modification.
@propertyWrapper public struct Latest<Value: Codable>: MergeRuleWrapper {
  public var wrappedValue: Value

  public init(wrappedValue: Value) { self.wrappedValue = wrappedValue }
}

/// A value whose parts belong together, such as an amount and its currency. Concurrent edits anywhere in it conflict.
@propertyWrapper public struct Indivisible<Value: Codable>: MergeRuleWrapper {
  public var wrappedValue: Value

  public init(wrappedValue: Value) { self.wrappedValue = wrappedValue }
}

extension Summed: Sendable where Value: Sendable {}
extension Latest: Sendable where Value: Sendable {}
extension Latest: Equatable where Value: Equatable {}
extension Latest: Hashable where Value: Hashable {}
extension Indivisible: Sendable where Value: Sendable {}
extension Indivisible: Equatable where Value: Equatable {}
extension Indivisible: Hashable where Value: Hashable {}

/// A type that can hold any sum that the swarm computes. Unsigned and small integers cannot.
public protocol Summable: Codable, Hashable {}

extension Int: Summable {}
extension Int64: Summable {}
extension Double: Summable {}
extension Decimal: Summable {}
extension Duration: Summable {}
extension Optional: Summable where Wrapped: Summable {}
extension Dictionary: Summable where Key: Codable, Value: Summable {}

// MARK: - Coding

extension MergeRuleWrapper {
  public init(from decoder: any Decoder) throws {
    self.init(wrappedValue: try decoder.singleValueContainer().decode(Value.self))
  }

  public func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    try container.encode(wrappedValue)
  }
}

/// One of the library's ``MergeRuleWrapper``s.
protocol RuleDeclaring: MergeRuleWrapper, PartEncodable {
  var rule: MergeRule { get }
  /// See ``EncodedPart/hasOwnStart``.
  var hasOwnStart: Bool { get }
}

extension RuleDeclaring {
  var hasOwnStart: Bool { false }

  func encodedValue(by encoder: PartEncoder) throws -> EncodedPart {
    try PartEncoder(isStrict: false, place: encoder.place).encode(wrappedValue)
  }

  func encoded(by encoder: PartEncoder) throws -> EncodedPart {
    var part = try encoder.encode(wrappedValue)
    guard !encoder.isStrict || !part.hasDeclaredRules else {
      throw encoder.refusal("The merge rules inside it cannot apply, because it is \(Self.self).")
    }
    part.declare(rule)
    part.hasOwnStart = hasOwnStart
    return part
  }
}

extension KeyedDecodingContainer {
  /// Decodes a missing optional as nil, as it would without the wrapper.
  public func decode<Wrapper: MergeRuleWrapper, Wrapped>(_ type: Wrapper.Type, forKey key: Key) throws -> Wrapper
  where Wrapper.Value == Wrapped? {
    try decodeIfPresent(type, forKey: key) ?? Wrapper(wrappedValue: nil)
  }
}

extension Summed: RuleDeclaring {
  var rule: MergeRule { .sum }

  var hasOwnStart: Bool {
    !(start is any Collection) && start != wrappedValue && (try? StateValue(encoding: start))?.isNonzeroAmount == true
  }
}

extension Summed: PartDecodable {
  /// Swift treats two Unicode spellings of a key as one, so their sums are read as one total.
  static func decoded(by decoder: PartDecoder) throws -> Self {
    var decoder = decoder
    decoder.json = decoder.json.addingEquivalentFields
    return Self(wrappedValue: try decoder.decode(Value.self))
  }
}

extension SharedText: RuleDeclaring { var rule: MergeRule { .text } }
extension Latest: RuleDeclaring { var rule: MergeRule { .last } }
extension Indivisible: RuleDeclaring { var rule: MergeRule { .whole } }

extension StateValue {
  /// Foundation stores a duration as two integers.
  fileprivate var isNonzeroAmount: Bool { (arrayValue ?? [self]).contains { $0.amount ?? 0 != 0 } }

  /// The object with one field for each group of numbers whose names are canonically equivalent.
  fileprivate var addingEquivalentFields: StateValue {
    guard let fields = objectValue?.fields, fields.contains(where: { !$0.name.string.utf8.allSatisfy { $0 < 0x80 } })
    else { return self }
    var totals: [String: StateObject.Field] = [:]
    for field in fields {
      let total = totals[field.name.string].flatMap { field.value.adding($0.value, minus: 0) }
      totals[field.name.string] = StateObject.Field(field.name, total ?? field.value)
    }
    return .object(StateObject(ascending: totals.values.sorted { $0.name < $1.name }))
  }
}
