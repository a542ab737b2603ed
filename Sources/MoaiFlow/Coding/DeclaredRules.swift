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

  public init(wrappedValue: Value) { self.wrappedValue = wrappedValue }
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

  fileprivate func encoded(with rule: MergeRule, by encoder: PartEncoder) throws -> EncodedPart {
    var part = try encoder.encode(wrappedValue)
    guard !encoder.isStrict || !part.hasDeclaredRules else {
      throw encoder.refusal("The merge rules inside it cannot apply, because it is \(Self.self).")
    }
    part.declare(rule)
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

extension Summed: PartEncodable {
  func encoded(by encoder: PartEncoder) throws -> EncodedPart { try encoded(with: .sum, by: encoder) }
}

extension SharedText: PartEncodable {
  func encoded(by encoder: PartEncoder) throws -> EncodedPart { try encoded(with: .text, by: encoder) }
}

extension Latest: PartEncodable {
  func encoded(by encoder: PartEncoder) throws -> EncodedPart { try encoded(with: .last, by: encoder) }
}

extension Indivisible: PartEncodable {
  func encoded(by encoder: PartEncoder) throws -> EncodedPart { try encoded(with: .whole, by: encoder) }
}
