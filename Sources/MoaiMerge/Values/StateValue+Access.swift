import MoaiCRDT

// The setters ignore nil, which optional chaining writes back to a value of another kind.
extension StateValue {
  /// Nil where the number is not finite; `-0.0` becomes `0.0` (rule §2.1).
  public init?(finite value: Double) {
    guard value.isFinite else { return nil }
    self = .double(value == 0 ? 0 : value)
  }

  public init(_ number: Int) { self = .int(Int64(number)) }
  public init(_ text: String) { self = .string(UTF8String(text)) }

  public var boolValue: Bool? {
    get { if case .bool(let value) = self { value } else { nil } }
    set { if let newValue { self = .bool(newValue) } }
  }

  /// Nil for a double, whatever its value: `1.0` is no integer.
  public var intValue: Int64? {
    get { if case .int(let value) = self { value } else { nil } }
    set { if let newValue { self = .int(newValue) } }
  }

  /// Nil for an integer.
  public var doubleValue: Double? {
    get { if case .double(let value) = self { value } else { nil } }
    set { if let newValue { self = .double(newValue) } }
  }

  public var stringValue: String? {
    get { if case .string(let value) = self { value.string } else { nil } }
    set { if let newValue { self = StateValue(newValue) } }
  }

  public var arrayValue: [StateValue]? {
    get { if case .array(let values) = self { values } else { nil } }
    set { if let newValue { self = .array(newValue) } }
  }

  public var objectValue: StateObject? {
    if case .object(let object) = self { object } else { nil }
  }

  public var isNull: Bool {
    if case .null = self { true } else { false }
  }

  /// The field of an object, or nil if this is not an object or has no such field.
  ///
  /// Assigning `.none` removes the field. Assigning a field turns any other kind of value into an object.
  public subscript(name: String) -> StateValue? {
    get { objectValue?[name] }
    set {
      guard var object = objectValue ?? (newValue == .none ? nil : .empty) else { return }
      self = .null
      object.set(UTF8String(name), to: newValue)
      self = .object(object)
    }
  }

  /// What the value is, with its article, for an error message: "an object".
  package var kindName: String {
    switch self {
    case .null: "null"
    case .bool: "a boolean"
    case .int: "an integer"
    case .double: "a double"
    case .string: "a string"
    case .array: "an array"
    case .object: "an object"
    }
  }
}

extension StateValue: CustomStringConvertible {
  /// The canonical JSON text.
  public var description: String { JSONWriter.text(self) }
}
