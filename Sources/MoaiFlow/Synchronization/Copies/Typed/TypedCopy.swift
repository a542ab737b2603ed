/// A synchronized copy of a document that you read and edit as a `Codable` type, in the forms of `JSONEncoder`.
///
/// Use ``SharedDocument`` instead. It opens the same documents, and keeps their forms.
///
/// An edit sends only what it changed, so fields that the type does not know survive. A `Date` is an RFC 3339 string.
@available(*, deprecated, message: "Use shared(_:initial:store:), which returns a SharedDocument.")
public struct TypedCopy<Value: Codable & Sendable>: Sendable {
  /// The untyped copy, for its changes, status and store, and to append to a text.
  public let document: SynchronizedCopy<StateValue>
  fileprivate let coder: DocumentCoder<Value>

  /// The swarm's last known value with this copy's unsent edits, or the initial value if the key is absent.
  ///
  /// - Throws: `.invalid` with the path, if the document does not fit the type. The copy keeps working.
  public var value: Value {
    get async throws(SwarmError) { try coder.read(try await document.value).value }
  }

  /// Changes the value, as ``SynchronizedCopy/edit(_:)`` does.
  ///
  /// If the document does not fit the type, an edit that assigns the damaged parts repairs it. To check that, the copy
  /// calls `body` up to three times, with substitutes for those parts.
  ///
  /// - Throws: `.invalid` if the document still does not fit the type, or the result is not JSON. Nothing is sent then.
  public func edit(_ body: @Sendable (inout Value) -> Void) async throws(SwarmError) {
    try await document.link.edit(document.id) { (state, _) throws(SwarmError) in
      let stored = state.shown() ?? [:]
      let reading: DocumentCoder<Value>.Reading
      do throws(SwarmError) { reading = try coder.read(stored) } catch {
        return try state.record(coder.repairing(stored, misfit: error, body))
      }
      try state.record(coder.editing(reading, body).edit)
    }
  }

  /// Assigns a whole value, even if the document does not fit the type.
  public func replace(with value: Value) async throws(SwarmError) {
    try await document.link.edit(document.id) { (state, _) throws(SwarmError) in
      let stored = state.shown() ?? [:]
      try state.record(coder.replacing(stored, with: value))
    }
  }

  /// See ``SynchronizedCopy/flush()``.
  public func flush() async throws { try await document.flush() }

  /// See ``SynchronizedCopy/close()``.
  public func close() async throws { try await document.close() }
}

extension StateSynchronizer {
  /// Opens a typed copy of a document, and creates the key with the initial value if it is absent.
  ///
  /// If several agents open the key at once, exactly one of them creates it.
  @available(*, deprecated, message: "Use shared(_:initial:store:), which returns a SharedDocument.")
  public func copy<Value: Codable & Sendable>(of key: String, initial: Value) async throws(SwarmError)
    -> TypedCopy<Value>
  {
    let coder = DocumentCoder(initial: initial, isStrict: false)
    if try await read(key) == nil { try await createUnlessPresent(key, coder.creating(initial).edit.value) }
    return TypedCopy(document: try await copy(of: key), coder: coder)
  }

  /// Opens a typed copy with a store, as ``copy(of:store:)`` does.
  @available(*, deprecated, message: "Use shared(_:initial:store:), which returns a SharedDocument.")
  public func copy<Value: Codable & Sendable>(of key: String, initial: Value, store: any ReplicaStore)
    async throws(SwarmError) -> TypedCopy<Value>
  {
    let coder = DocumentCoder(initial: initial, isStrict: false)
    let created = try coder.creating(initial).edit.value
    return TypedCopy(document: try await openCopy(of: key, type: nil, store: store, initial: created), coder: coder)
  }
}
