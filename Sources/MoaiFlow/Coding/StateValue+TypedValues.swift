extension StateValue {
  /// Encodes a value in the form that pydantic uses, so that programs in other languages can read it.
  ///
  /// Every dictionary is an object. `Date`, `Decimal`, `Duration`, `UUID`, `URL` and `Data` are strings.
  ///
  /// - Throws: `.invalid` with the path of a part that JSON cannot hold.
  public init(encoding value: some Encodable) throws(SwarmError) {
    self = try EncodedPart(encoding: value, isStrict: false).json
  }

  /// Decodes the value. It reads the forms of ``init(encoding:)``, and those that `JSONEncoder` gives dictionaries,
  /// decimals and durations.
  ///
  /// - Throws: `.invalid` with the path of the part that does not fit the type.
  public func decoded<Value: Decodable>(as type: Value.Type = Value.self) throws(SwarmError) -> Value {
    try decoded(as: type, defaults: nil, named: "the value").value
  }

  func decoded<Value: Decodable>(
    as type: Value.Type, defaults: StateValue?, named name: String,
    collections: CollectionCache<DecodedCollection>.Pass? = nil
  ) throws(SwarmError)
    -> (value: Value, forms: Set<StoredForm>)
  {
    func attempt(_ leniency: PartDecoder.Leniency) throws -> (value: Value, forms: Set<StoredForm>) {
      let decoder = PartDecoder(json: self, session: .init(leniency), defaults: leniency == .exact ? nil : defaults)
      decoder.session.collections = collections
      return (try decoder.decode(type), decoder.session.forms)
    }
    do { return try (try? attempt(.exact)) ?? (try? attempt(.defaults)) ?? attempt(.largeIntegers) } catch {
      let misfit = SwarmError("\(name) does not fit \(type).", codingError: error)
      guard case DecodingError.keyNotFound = error else { throw misfit }
      throw misfit.advising("If it is new, make it optional, or conform the type that has it to DefaultValueProviding.")
    }
  }
}

extension EncodedPart {
  init(encoding value: some Encodable, isStrict: Bool, collections: CollectionCache<EncodedCollection>.Pass? = nil)
    throws(SwarmError)
  {
    do { self = try PartEncoder(isStrict: isStrict, collections: collections).encode(value) } catch {
      throw SwarmError("the value cannot be stored as JSON.", codingError: error)
    }
  }
}

extension SwarmError {
  /// Appends a sentence to the message of an `.invalid` error.
  func advising(_ advice: String) -> SwarmError {
    if case .invalid(let field, let problem) = self { .invalid(field: field, "\(problem) \(advice)") } else { self }
  }

  fileprivate init(_ summary: String, codingError error: any Error) {
    let cause: (keys: [any CodingKey], problem: String) =
      switch error {
      case EncodingError.invalidValue(_, let context): (context.codingPath, context.debugDescription)
      case DecodingError.keyNotFound(let key, let context): (context.codingPath + [key], "The field is missing.")
      case DecodingError.typeMismatch(_, let context), DecodingError.valueNotFound(_, let context),
        DecodingError.dataCorrupted(let context):
        (context.codingPath, context.debugDescription)
      default: ([], "\(error)")
      }
    self = .invalid(field: DocumentPath(cause.keys).description, "\(summary) \(cause.problem)")
  }
}
