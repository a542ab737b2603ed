import MoaiCRDT

/// Reads a document as a `Codable` type, and turns changes of that value into edits of the document.
struct DocumentCoder<Value: Codable & Sendable>: Sendable {
  /// A document with its typed value.
  struct Reading: Sendable {
    var stored: StateValue
    var value: Value
    /// The form of the parts that an edit adds.
    let form: StoredForm
    /// The encoded value, if an edit has left it.
    var encoded: EncodedPart?
    var encodedCollections = CollectionCache<EncodedCollection>()
    var decodedCollections = CollectionCache<DecodedCollection>()
  }

  let initial: Value
  private let defaults: StateValue?

  init(initial: Value) {
    self.initial = initial
    defaults = try? StateValue(encoding: initial)
  }

  /// - Parameter earlier: a reading whose unchanged collections need not be decoded again.
  func read(_ stored: StateValue, after earlier: Reading? = nil) throws(SwarmError) -> Reading {
    do {
      let collections = CollectionCache.Pass(after: earlier?.decodedCollections ?? .init())
      let (value, forms) = try stored.decoded(
        as: Value.self, defaults: stored == [:] ? nil : defaults, named: "the document", collections: collections)
      // A document that has only Foundation's forms stays readable for `JSONDecoder`.
      return Reading(
        stored: stored, value: value, form: forms == [.foundation] ? .foundation : .portable,
        encodedCollections: earlier?.encodedCollections ?? .init(), decodedCollections: collections.cache)
    } catch {
      // A copy shows an absent key as an empty object.
      guard stored == [:] else { throw error }
      return Reading(stored: stored, value: initial, form: .portable)
    }
  }

  /// The edit that writes a value from scratch.
  func creating(_ value: Value) throws(SwarmError) -> TypedEdit {
    let new = try EncodedPart(encoding: value, isStrict: true)
    var edit = TypedEdit(from: nil, to: new, in: nil, form: .portable)
    edit.rules = [.root: .whole]
    _ = try readBack(edit.value, expecting: value)
    return edit
  }

  /// The edit that a closure makes, and the edited document's reading.
  ///
  /// - Parameter skipsUnchanged: whether a collection counts as unchanged if the closure has not mutated it. That
  ///   misses a change behind a reference that an item hides from its encoding.
  func editing(_ reading: Reading, skipsUnchanged: Bool = false, _ body: (inout Value) -> Void) throws(SwarmError) -> (
    edit: TypedEdit, result: Reading
  ) {
    let collections = skipsUnchanged ? CollectionCache.Pass(after: reading.encodedCollections) : nil
    let old =
      if let encoded = reading.encoded { encoded } else {
        try EncodedPart(encoding: reading.value, isStrict: false, collections: collections)
      }
    var value = reading.value
    body(&value)
    let new = try EncodedPart(encoding: value, isStrict: true, collections: collections)
    let edit = TypedEdit(from: old, to: new, in: reading.stored == [:] ? nil : reading.stored, form: reading.form)
    var result = try readBack(edit.value, expecting: value, after: reading)
    result.encoded = new
    if let collections { result.encodedCollections = collections.cache }
    return (edit, result)
  }

  /// The edit that a closure makes to a document that does not fit. See ``DocumentRepair``.
  ///
  /// - Throws: the misfit, unless the closure assigns every damaged part.
  func repairing(_ stored: StateValue, misfit: SwarmError, _ body: (inout Value) -> Void) throws(SwarmError)
    -> TypedEdit
  {
    let refusal = misfit.advising("If the stored value is wrong, call replace(with:).")
    guard let versions = DocumentRepair.versions(of: stored, as: Value.self, defaults: defaults) else { throw refusal }
    func result(for version: StateValue) throws(SwarmError) -> (edit: TypedEdit, json: StateValue) {
      let edit = try editing(read(version), body).edit
      return (edit, try StateValue(encoding: read(edit.value).value))
    }
    var first = try result(for: versions.first)
    let second = try result(for: versions.second).json
    if first.json != second {
      let repeated = try result(for: versions.first).json
      guard !DocumentRepair.resultsDiffer(first.json, second, repeated: repeated) else { throw refusal }
    }
    first.edit.rules = [.root: .whole]
    return first.edit
  }

  /// The edit that assigns a whole value. It keeps unknown fields if the rest of the document can be read.
  func replacing(_ stored: StateValue, with value: Value) throws(SwarmError) -> TypedEdit {
    do { return try editing(read(stored)) { $0 = value }.edit } catch {
      if let edit = try? repairing(stored, misfit: error, { $0 = value }) { return edit }
      return try creating(value)
    }
  }

  private func readBack(_ stored: StateValue, expecting value: Value, after unedited: Reading? = nil) throws(SwarmError)
    -> Reading
  {
    let reading = try read(stored, after: unedited)
    guard let path = ValueComparison.firstDifference(of: value, from: reading.value, unedited: unedited?.value) else {
      return reading
    }
    throw .invalid(
      field: DocumentPath(segments: path).description,
      "this part of \(Value.self) would not read back equal. It must be a `var` that is encoded without loss.")
  }
}
