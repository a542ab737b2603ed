import MoaiCRDT

/// The outermost arrays, sets and dictionaries of a typed document, as they were last converted.
///
/// A later conversion skips those that have not changed. Collections with class instances are never cached, because
/// an instance can change without its collection.
struct CollectionCache<Entry: Sendable>: Sendable {
  struct Place: Hashable, Sendable {
    let path: DocumentPath
    let type: ObjectIdentifier
    var leniency = PartDecoder.Leniency.exact
  }

  /// The state of one conversion. Its cache has only the collections that the conversion has met.
  final class Pass {
    private let earlier: CollectionCache
    private(set) var cache = CollectionCache()
    private var isInCollection = false
    private var hasInstances = false

    init(after earlier: CollectionCache) { self.earlier = earlier }

    /// Notes a type that is being converted, and returns whether the cache handles it.
    func handles(_ type: Any.Type) -> Bool {
      guard isInCollection else { return type is any CachedCollection.Type }
      if type is AnyClass { hasInstances = true }
      return false
    }

    /// Returns the earlier entry if it is current, and otherwise converts the collection.
    func entry(at place: Place, isCurrent: (Entry) -> Bool, convert: () throws -> Entry) rethrows -> Entry {
      if let entry = cache.entries[place] ?? earlier.entries[place], isCurrent(entry) {
        cache.entries[place] = entry
        return entry
      }
      isInCollection = true
      hasInstances = false
      defer { isInCollection = false }
      let entry = try convert()
      cache.entries[place] = hasInstances ? nil : entry
      return entry
    }
  }

  private var entries: [Place: Entry] = [:]
}

/// A collection with its encoding.
struct EncodedCollection: Sendable {
  /// It is part of a `Sendable` document, and is only compared. Holding it makes each change copy its storage.
  nonisolated(unsafe) let source: Any
  let part: EncodedPart
  let isStrict: Bool
}

/// A part of a document with the collection that it decodes to, or with the reason why it does not.
struct DecodedCollection: Sendable {
  let json: StateValue
  /// It is part of a `Sendable` document, has no class instances, and is only copied.
  nonisolated(unsafe) let result: Result<Any, any Error>
  let forms: Set<StoredForm>
}

/// A copy-on-write collection that consists of one reference to its storage.
protocol CachedCollection {}

extension Array: CachedCollection {}
extension Set: CachedCollection {}
extension Dictionary: CachedCollection {}

extension CachedCollection {
  /// Whether the other value is an unchanged copy of this one. O(1).
  func sharesStorage(with other: Any) -> Bool {
    guard type(of: other) == Self.self, let other = other as? Self else { return false }
    return Swift.withUnsafeBytes(of: self) { own in Swift.withUnsafeBytes(of: other) { own.elementsEqual($0) } }
  }
}
