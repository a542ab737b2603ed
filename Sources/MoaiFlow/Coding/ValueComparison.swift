import MoaiCRDT

/// Finds the property in which a value differs from its decoded copy, whether or not its type is `Equatable`.
enum ValueComparison {
  /// The names and indices that lead to the first difference, or nil if there is none.
  static func firstDifference(of written: Any, from read: Any) -> [UTF8String]? {
    let equatable = written as? any Equatable
    if equatable?.equals(read) == true { return nil }
    if let dictionary = written as? any ComparedByKey { return dictionary.firstDifference(from: read) }
    if written is any PartDecodable { return [] }
    let own = Mirror(reflecting: written)
    let other = Mirror(reflecting: read)
    if own.displayStyle == .class {
      // An instance can have cycles, and can compare by identity.
      let encoded = [written, read].map { ($0 as? any Encodable).flatMap { try? StateValue(encoding: $0) } }
      return encoded[0] == encoded[1] ? nil : []
    }
    guard own.displayStyle != .set, own.children.count == other.children.count else { return [] }
    for (index, (child, counterpart)) in zip(own.children, other.children).enumerated() {
      guard child.label == counterpart.label else { return [] }
      guard let rest = firstDifference(of: child.value, from: counterpart.value) else { continue }
      if own.displayStyle == .optional || child.label == "wrappedValue" { return rest }
      // A property wrapper is stored under its property's name with an underscore.
      return [UTF8String(child.label.map { String($0.drop { $0 == "_" }) } ?? "\(index)")] + rest
    }
    guard own.children.isEmpty else { return nil }
    return equatable != nil || own.displayStyle == .enum && "\(written)" != "\(read)" ? [] : nil
  }
}

private protocol ComparedByKey {
  func firstDifference(from read: Any) -> [UTF8String]?
}

extension Dictionary: ComparedByKey {
  fileprivate func firstDifference(from read: Any) -> [UTF8String]? {
    guard let read = read as? Self, read.count == count else { return [] }
    for (key, value) in self {
      guard let other = read[key] else { return [] }
      if let rest = ValueComparison.firstDifference(of: value, from: other) { return [UTF8String("\(key)")] + rest }
    }
    return nil
  }
}

extension Equatable {
  fileprivate func equals(_ other: Any) -> Bool { (other as? Self).map { $0 == self } ?? false }
}
