import MoaiCRDT

/// A JSON Schema that the value of a key must meet after every write (rule §4.19).
///
/// It supports what pydantic and zod emit for ordinary models, including a local `$ref`. A schema with any other
/// assertion is refused, and no schema is ever fetched.
public struct KeySchema: Sendable, Hashable {
  /// The most bytes of JSON in a schema.
  package static let byteLimit = 256 << 10

  public let json: StateValue
  /// Identifies the schema in a ``SchemaVerdict``.
  let hash: UInt64

  /// - Throws: if the schema is malformed, too large, or has a keyword that is not supported.
  public init(_ json: StateValue, at place: JSONPointer = .root) throws(WireError) {
    do { try ValueLimits(encodedBytes: KeySchema.byteLimit).check(json) } catch {
      throw WireError(place, error.description)
    }
    _ = try SchemaCompiler.compile(json, at: place)
    self.init(stored: json)
  }

  /// A schema that a swarm already has. It is not checked, so that replay never depends on the compiler.
  init(stored json: StateValue) {
    var writer = ByteWriter()
    json.encode(into: &writer)
    self.json = json
    hash = writer.bytes.stableHash
  }

  /// The first ten ways in which a value breaks the schema. The result is empty if the value is valid.
  ///
  /// The cost is bounded. A value that would take longer to check has one violation, of the rule `cost`.
  public func violations(of value: StateValue) -> [SchemaViolation] { violations(of: value, besideValid: .none) }

  /// - Parameters:
  ///   - valid: another value that meets the schema. The parts that both have are not checked again.
  ///   - bytes: the value's size, if the caller knows it. Measuring it can cost more than the check.
  ///   - replaced: returns the stored value. See ``DecimalExcesses``.
  func violations(
    of value: StateValue, besideValid valid: StateValue?, bytes: Int? = nil,
    replacing replaced: () -> StateValue? = { .none }
  ) -> [SchemaViolation] {
    do {
      let schema = try SchemaCompiler.compile(json, at: .root)
      // Each further MiB of the value adds a whole budget.
      let units = ValidationBudget.limit * (1 + (bytes ?? value.encodedSize) >> 20)
      return SchemaValidator.violations(
        of: value, besideValid: valid, against: schema, within: ValidationBudget(units), replacing: replaced)
    } catch {
      return [SchemaViolation(path: .root, rule: "schema", "cannot be checked until the schema is replaced: \(error)")]
    }
  }
}

/// One way in which a value breaks a ``KeySchema``.
public struct SchemaViolation: Sendable, Hashable, CustomStringConvertible {
  /// The JSON Pointer of the part. It is empty for the whole value.
  public let path: String
  /// The schema's keyword, such as `maximum`.
  public let rule: String
  /// The requirement, such as "must be at most 10, but is 12".
  public let message: String

  public var description: String { "\(path.isEmpty ? "the value" : path) \(message) (\(rule))" }
}

extension SchemaViolation {
  /// The most violations that one refusal lists.
  static let limit = 10
  /// The most characters in a path or a message.
  private static let textLimit = 600

  init(path: DocumentPath, rule: String, _ message: String) {
    self.init(
      path: path.description.shortened(to: SchemaViolation.textLimit), rule: rule,
      message: message.shortened(to: SchemaViolation.textLimit))
  }

  static let form = JSONRecord<SchemaViolation>(
    .field("path", \.path, .string), .field("rule", \.rule, .string), .field("message", \.message, .string)
  ) { SchemaViolation(path: $0, rule: $1, message: $2) }
  static let list = JSONForm<[SchemaViolation]>.list(form.form)

  func encode(into writer: inout ByteWriter) {
    writer.string(path)
    writer.string(rule)
    writer.string(message)
  }

  static func decode(from reader: inout ByteReader) throws(DecodingFailure) -> SchemaViolation {
    SchemaViolation(
      path: try reader.string("violation.path"), rule: try reader.string("violation.rule"),
      message: try reader.string("violation.message"))
  }
}

extension [SchemaViolation] {
  /// All of them in one line.
  package var summary: String { map(\.description).joined(separator: "; ") }
}

extension String {
  /// The first `limit` Unicode scalars, with an ellipsis if there were more.
  func shortened(to limit: Int) -> String {
    let start = unicodeScalars.prefix(limit)
    return start.endIndex == unicodeScalars.endIndex ? self : String(start) + "…"
  }
}
