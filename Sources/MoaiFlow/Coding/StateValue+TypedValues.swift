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

  func decoded<Value: Decodable>(as type: Value.Type, defaults: StateValue?, named name: String) throws(SwarmError)
    -> (value: Value, forms: Set<StoredForm>)
  {
    do {
      // Defaults come second, because a type's own decoder may look for a missing field under an older name.
      let plain = PartDecoder(json: self, session: .init(usesDefaults: false))
      if let value = try? plain.decode(type) { return (value, plain.session.forms) }
      let lenient = PartDecoder(json: self, session: .init(usesDefaults: true), defaults: defaults)
      return (try lenient.decode(type), lenient.session.forms)
    } catch {
      throw SwarmError("\(name) does not fit \(type).", codingError: error)
    }
  }
}

extension EncodedPart {
  init(encoding value: some Encodable, isStrict: Bool) throws(SwarmError) {
    do { self = try PartEncoder(isStrict: isStrict).encode(value) } catch {
      throw SwarmError("the value cannot be stored as JSON.", codingError: error)
    }
  }
}

extension SwarmError {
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
