import MoaiCRDT

/// A stored document that does not fit the schema of its policy.
public struct SchemaMisfit: Sendable, Hashable {
  public let key: StateKey
  /// The first ten.
  public let violations: [SchemaViolation]

  static let form = JSONRecord<SchemaMisfit>(
    .field("state_key", \.key, .key), .field("violations", \.violations, SchemaViolation.list)
  ) { SchemaMisfit(key: $0, violations: $1) }
}
