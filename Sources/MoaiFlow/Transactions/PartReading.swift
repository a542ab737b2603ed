import MoaiCRDT

/// A part of a key as a transaction reads it.
package struct PartReading: Sendable {
  let key: StateKey
  /// The requested path, or the list that it indexes. See ``CheckedPart``.
  let path: DocumentPath
  /// Nil if the key or the part is absent.
  let value: StateValue?
  let expected: DocumentCheck.Expectation
  /// The key has not changed since this revision.
  let unchangedSince: Revision
  /// The swarm's position at the read.
  let cursor: Cursor

  package static let form = JSONRecord<PartReading>(
    .field("state_key", \.key, .key), .field("path", \.path, .path), .optional("value", \.value, .anything),
    .field("check", \.expected, .expectation), .field("unchanged_since", \.unchangedSince, .integer),
    .field("cursor", \.cursor, .cursor)
  ) { PartReading(key: $0, path: $1, value: $2, expected: $3, unchangedSince: $4, cursor: $5) }

  /// Whether the part had the same value at an earlier position.
  func holds(at earlier: Cursor) -> Bool {
    cursor.epoch == earlier.epoch && unchangedSince <= earlier.revision && earlier.revision <= cursor.revision
  }
}

extension JSONForm where Value == DocumentCheck.Expectation {
  fileprivate static var expectation: JSONForm {
    JSONForm(schema: ["type": "string"], write: { $0.json }, read: DocumentCheck.Expectation.init(json:at:))
  }
}
