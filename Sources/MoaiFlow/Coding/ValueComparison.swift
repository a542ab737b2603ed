import MoaiCRDT

/// Finds the property in which a value differs from its decoded copy, whether or not its type is `Equatable`.
enum ValueComparison {
  /// The names and indices that lead to the first difference, or nil if there is none.
  ///
  /// - Parameter unedited: the value before the edit. The list items that are still the same need no comparison.
  static func firstDifference(of written: Any, from read: Any, unedited: Any?) -> [UTF8String]? {
    if type(of: written) is any CachedCollection.Type,
      (written as? any CachedCollection)?.sharesStorage(with: read) == true
    {
      return nil
    }
    let equatable = written as? any Equatable
    if equatable?.equals(read) == true { return nil }
    if let collection = written as? any ComparedByItem {
      return collection.firstDifference(from: read, unedited: unedited)
    }
    if written is any PartDecodable, !(written is any RuleDeclaring) { return [] }
    let own = Mirror(reflecting: written)
    let other = Mirror(reflecting: read)
    if own.displayStyle == .class {
      // An instance can have cycles, and can compare by identity.
      let encoded = [written, read].map { ($0 as? any Encodable).flatMap { try? StateValue(encoding: $0) } }
      return encoded[0] == encoded[1] ? nil : []
    }
    guard own.displayStyle != .set, own.children.count == other.children.count else { return [] }
    let earlier = unedited.map { Mirror(reflecting: $0).children }?.makeIterator()
    for (index, (child, counterpart)) in zip(own.children, other.children).enumerated() {
      guard child.label == counterpart.label else { return [] }
      guard let rest = firstDifference(of: child.value, from: counterpart.value, unedited: earlier?.next()?.value)
      else { continue }
      if own.displayStyle == .optional || child.label == "wrappedValue" { return rest }
      // A property wrapper is stored under its property's name with an underscore.
      return [UTF8String(child.label.map { String($0.drop { $0 == "_" }) } ?? "\(index)")] + rest
    }
    guard own.children.isEmpty else { return nil }
    return equatable != nil || own.displayStyle == .enum && "\(written)" != "\(read)" ? [] : nil
  }
}

private protocol ComparedByItem {
  func firstDifference(from read: Any, unedited: Any?) -> [UTF8String]?
}

extension Array: ComparedByItem {
  fileprivate func firstDifference(from read: Any, unedited: Any?) -> [UTF8String]? {
    guard let read = read as? Self, read.count == count else { return [] }
    let unedited = unedited as? Self ?? []
    for index in indices where !hasSameBytes(at: index, as: unedited) {
      let earlier: Element? = index < unedited.count ? unedited[index] : nil
      if let rest = ValueComparison.firstDifference(of: self[index], from: read[index], unedited: earlier) {
        return [UTF8String("\(index)")] + rest
      }
    }
    return nil
  }

  /// True only if the items are copies of one value. Padding can make it false for such copies, which only costs time.
  private func hasSameBytes(at index: Int, as other: Self) -> Bool {
    guard index < other.count else { return false }
    return self[index...index].withUnsafeBytes { own in other[index...index].withUnsafeBytes { own.elementsEqual($0) } }
  }
}

extension Dictionary: ComparedByItem {
  fileprivate func firstDifference(from read: Any, unedited: Any?) -> [UTF8String]? {
    guard let read = read as? Self, read.count == count else { return [] }
    let unedited = unedited as? Self
    for (key, value) in self {
      guard let other = read[key] else { return [] }
      if let rest = ValueComparison.firstDifference(of: value, from: other, unedited: unedited?[key]) {
        return [UTF8String("\(key)")] + rest
      }
    }
    return nil
  }
}

extension Equatable {
  fileprivate func equals(_ other: Any) -> Bool { (other as? Self).map { $0 == self } ?? false }
}
