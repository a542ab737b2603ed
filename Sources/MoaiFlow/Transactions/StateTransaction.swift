import MoaiCRDT

/// Reads and edits several keys as one change. See ``StateSynchronizer/transact(attempts:isolation:_:)``.
///
/// Every part that you read, edit, set or remove becomes a check, even if it is absent or stays unchanged. Pass a `path`
/// to check only the part that you rely on. A path with an index checks the whole list, and `id=VALUE` checks one item.
/// Reads see the transaction's own writes.
///
/// A transaction cannot list keys, because no check would notice a new one. Keep their names in an index key.
public struct StateTransaction: ~Copyable, Sendable {
  /// With at most this many keys, each read confirms the earlier ones. That saves a request if its key is new.
  private static let eagerlyConfirmedKeys = 8

  private let connection: any SwarmConnection
  private var drafts: [StateKey: KeyDraft] = [:]
  /// A position at which all parts had the values that were read.
  private var cursor: Cursor?
  /// Set once a read has found that an earlier one is stale, even if the function catches the error.
  private(set) var failedCheck: SwarmError?

  init(_ connection: any SwarmConnection) { self.connection = connection }

  /// The writes, followed by the checks.
  var change: [WriteRequest] { sortedDrafts.compactMap(\.write) + checks }

  private var checks: [WriteRequest] { sortedDrafts.flatMap(\.checks) }
  private var sortedDrafts: [KeyDraft] { drafts.values.sorted { $0.key < $1.key } }

  /// Returns a part as JSON, or nil if it is absent.
  public nonisolated(nonsending) mutating func read(_ key: String, path: String = "") async throws(SwarmError)
    -> StateValue?
  {
    let place = try await open(key, path)
    return drafts[place.key]?.value(at: place.path)
  }

  /// Returns a part as a value of your own type, or nil if it is absent.
  public nonisolated(nonsending) mutating func read<Value: Decodable>(
    _ key: String, path: String = "", as type: Value.Type
  ) async throws(SwarmError) -> Value? {
    try await read(key, path: path)?.decoded(as: type)
  }

  /// Changes a part as JSON, and returns the closure's result. Nil is an absent part.
  @discardableResult
  public nonisolated(nonsending) mutating func edit<Result>(
    _ key: String, path: String = "", _ body: (inout StateValue?) throws -> Result
  ) async throws -> Result {
    let place = try await open(key, path)
    var value = drafts[place.key]?.value(at: place.path)
    let result = try body(&value)
    try drafts[place.key]?.set(value, at: place.path)
    return result
  }

  /// Changes a part as a value of your own type, and returns the closure's result.
  ///
  /// Stored fields that the type lacks are kept. An absent part starts as `initial`, and is created only if the closure
  /// changes it.
  @discardableResult
  public nonisolated(nonsending) mutating func edit<Value: Codable & Sendable, Result>(
    _ key: String, path: String = "", initial: Value, _ body: (inout Value) throws -> Result
  ) async throws -> Result {
    let coder = DocumentCoder(initial: initial, isStrict: true)
    return try await edit(key, path: path) { stored in
      let reading = try coder.read(try stored ?? coder.creating(initial).edit.value)
      var value = reading.value
      let result = try body(&value)
      let edited = try coder.editing(reading) { $0 = value }.edit.value
      if edited != reading.stored { stored = edited }
      return result
    }
  }

  /// Replaces a part, or creates it.
  public nonisolated(nonsending) mutating func set(_ key: String, path: String = "", to value: StateValue)
    async throws(SwarmError)
  {
    let place = try await open(key, path)
    try drafts[place.key]?.set(value, at: place.path)
  }

  /// Removes a part. Without a path, it deletes the key.
  public nonisolated(nonsending) mutating func remove(_ key: String, path: String = "") async throws(SwarmError) {
    let place = try await open(key, path)
    try drafts[place.key]?.set(.none, at: place.path)
  }

  /// Adds an item to a list, or a string to a text. It checks nothing, unless the transaction also reads that part.
  public mutating func append(_ value: StateValue, to key: String, path: String = "") throws(SwarmError) {
    try add(.append(value, to: path), to: key)
  }

  /// Adds to a number, or without a path to a counter. It checks nothing, unless the transaction also reads that part.
  public mutating func increment(_ key: String, path: String = "", by amount: StateValue = 1) throws(SwarmError) {
    try add(.increment(path, by: amount), to: key)
  }

  private mutating func add(_ edit: DocumentEdit, to name: String) throws(SwarmError) {
    let key = try StateKey(checking: name)
    try edit.check(field: "", valueBytes: SwarmLimits.maximumValueBytes)
    var draft = drafts[key] ?? KeyDraft(key)
    try draft.add(edit, at: try DocumentPath(checking: edit.path))
    drafts[key] = draft
  }

  private nonisolated(nonsending) mutating func open(_ name: String, _ text: String) async throws(SwarmError) -> (
    key: StateKey, path: DocumentPath
  ) {
    if let failedCheck { throw failedCheck }
    let key = try StateKey(checking: name)
    let path = try DocumentPath(checking: text)
    var draft = drafts[key] ?? KeyDraft(key)
    if let missing = draft.pathToRead(for: path) {
      try draft.open(try await fetch(key, at: missing))
      drafts[key] = draft
    }
    return (key, path)
  }

  /// Returns a part that existed together with all earlier ones.
  private nonisolated(nonsending) mutating func fetch(_ key: StateKey, at path: DocumentPath) async throws(SwarmError)
    -> PartReading
  {
    if let cursor, drafts.count > StateTransaction.eagerlyConfirmedKeys {
      let reading = try await connection.read(key, at: path, confirming: [])
      if reading.holds(at: cursor) { return reading }
    }
    do {
      let reading = try await connection.read(key, at: path, confirming: checks)
      cursor = reading.cursor
      return reading
    } catch {
      if error.isFailedCheck { failedCheck = error }
      throw error
    }
  }
}

extension SwarmError {
  var isFailedCheck: Bool { if case .refused(.document(.checkFailed)) = self { true } else { false } }
}
