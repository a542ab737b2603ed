import MoaiCRDT

/// A key's whole value, split into parts so that it can be written as operations (rule §4.4).
///
/// The hub's planner, offline replicas and synchronized copies all use this type. A counter has no parts, because each
/// of them computes its increment from different information.
struct WholeValue {
  /// A field with its value, an element with null, or a register's value. No part occurs twice.
  private let parts: [(part: Part, value: StateValue)]

  init(register value: StateValue) {
    parts = [(part: .whole, value: value)]
  }

  init(elements: Set<StateValue>) {
    parts = elements.map { (part: Part.element($0), value: StateValue.null) }
  }

  /// - Parameter fields: with distinct names, in any order.
  init(fields: [StateObject.Field]) {
    parts = fields.map { (part: Part.field($0.name), value: $0.value) }
  }

  /// Returns nil if a key of this type cannot hold the value. ``mismatchMessage(for:)`` gives the reason.
  init?(_ value: StateValue, as type: CRDTType) {
    switch (type, value) {
    case (.register, _): self.init(register: value)
    case (.counter, .int): self.init(fields: [])
    case (.set, .array(let elements)): self.init(elements: Set(elements))
    case (.map, .object(let object)): self.init(fields: object.fields)
    default: return nil
    }
  }

  static func mismatchMessage(for type: CRDTType) -> String {
    let expected = type == .counter ? "an integer" : type == .set ? "an array" : "an object"
    return "the key holds a \(type.rawValue), so the value must be \(expected)"
  }

  /// The operations that turn an old value into this value.
  ///
  /// Writes come before removals, and each group is sorted by part. Do not change this order: a vote's fallback plans
  /// its write while an entry is applied, so stored journals depend on it.
  ///
  /// - Parameters:
  ///   - oldParts: the distinct parts to remove unless this value has them.
  ///   - oldValue: a part's old value, which is null for an element. Return nil to write the part in any case.
  func operations(removing oldParts: [Part] = [], oldValue: (Part) -> StateValue?) -> [StateOperation] {
    let changed = parts.filter { oldValue($0.part) != $0.value }.sorted { $0.part.precedes($1.part) }
    let writes: [StateOperation] = changed.map { $0.part.operation(showing: $0.value) }
    guard !oldParts.isEmpty else { return writes }
    let kept = Set(parts.map { $0.part })
    let removed = oldParts.filter { !kept.contains($0) }.sorted { $0.precedes($1) }
    let removals: [StateOperation] = removed.map { $0.operation(showing: nil) }
    return writes + removals
  }
}
