import Logging
import MoaiCRDT
import Synchronization

/// Finds the merge rules of a type whose own `encode(to:)` writes the wrapped values in place of their wrappers.
enum HandwrittenEncodings {
  /// The number of wrappers in each type that has been encoded.
  private static let wrapperCounts = Mutex<[ObjectIdentifier: Int]>([:])
  /// The properties about which a warning has been logged.
  private static let reported = Mutex<Set<String>>([])

  /// Gives each wrapper's rule to the field that holds its value.
  ///
  /// The field has the property's name, apart from case and separators. Or else it is the only remaining field of that type.
  static func restoreRules(of mirror: Mirror, in part: inout EncodedPart, by encoder: PartEncoder) {
    guard var fields = part.fields, case let count = wrapperCount(of: mirror), count > 0,
      fields.values.count(where: \.isWrapped) < count
    else { return }
    let properties = mirror.storedProperties
    let names = Set(properties.map { simplified($0.name) })
    for (name, value) in properties {
      guard let wrapper = value as? any RuleDeclaring, let own = try? wrapper.encodedValue(by: encoder) else {
        continue
      }
      let named = fields.filter { simplified($0.key.string) == simplified(name) }
      let renamed = fields.filter { !names.contains(simplified($0.key.string)) && $0.value.type == own.type }
      let candidates = named.isEmpty ? renamed : named
      if candidates.values.contains(where: \.isWrapped) { continue }
      if candidates.count == 1, let field = candidates.first, field.value.json == own.json {
        fields[field.key]?.declare(wrapper.rule, isInferred: true)
        fields[field.key]?.hasOwnStart = wrapper.hasOwnStart
      } else if !own.json.isNull, encoder.isStrict {
        warn(about: "\(mirror.subjectType).\(name)")
      }
    }
    part.content = .record(fields)
  }

  private static func wrapperCount(of mirror: Mirror) -> Int {
    let type = ObjectIdentifier(mirror.subjectType)
    if let count = wrapperCounts.withLock({ $0[type] }) { return count }
    let count = mirror.storedProperties.count { $0.value is any RuleDeclaring }
    wrapperCounts.withLock { $0[type] = count }
    return count
  }

  private static func simplified(_ name: String) -> String { name.lowercased().filter { $0.isLetter || $0.isNumber } }

  /// This is a mistake in the program, so it is logged even if the swarm has no logger.
  private static func warn(about property: String) {
    guard reported.withLock({ $0.insert(property).inserted }) else { return }
    Logger(label: "MoaiFlow").warning(
      "a merge rule does not apply; in encode(to:), encode the wrapper, such as _cost, in place of its value",
      metadata: ["property": .string(property)])
  }
}

extension Mirror {
  /// The properties of a struct or a class, with those that it inherits. A wrapper has its property's name.
  fileprivate var storedProperties: [(name: String, value: Any)] {
    guard displayStyle == .struct || displayStyle == .class else { return [] }
    let own = children.compactMap { child in child.label.map { (String($0.drop { $0 == "_" }), child.value) } }
    return own + (superclassMirror?.storedProperties ?? [])
  }
}
