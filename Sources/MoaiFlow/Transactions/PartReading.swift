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

extension SwarmConnection {
  /// Reads a part, and verifies checks in the same state.
  package func read(_ key: StateKey, at path: DocumentPath, confirming checks: [WriteRequest])
    async throws(SwarmError) -> PartReading
  {
    let operation = SwarmOperation<PartReading>(
      runLocally: { swarm throws(SwarmError) in try await swarm.part(of: key, at: path, confirming: checks) },
      request: {
        let body: StateValue = ["path": StateValue(path.description), "checks": .array(checks.map(\.json))]
        return RemoteRequest(method: .post, path: ["state", key.description, "read"], body: body, isRead: true)
      }, decode: { .init(value: try PartReading.form.read($0)) }, timeout: .zero, isCancellable: false)
    return try await run(operation)
  }
}

extension Swarm {
  fileprivate nonisolated func part(of key: StateKey, at path: DocumentPath, confirming checks: [WriteRequest])
    async throws(SwarmError) -> PartReading
  {
    guard path.segments.count <= ValueLimits.default.depth else {
      throw .invalid(field: "/path", "must have at most \(ValueLimits.default.depth) segments")
    }
    let state = try await drive(
      ReadOperation { swarm throws(SwarmError) in
        (read: swarm.snapshot(of: key), checked: try swarm.snapshots(for: checks), cursor: swarm.cursor)
      })
    for request in checks {
      guard let check = request.check, let snapshot = state.checked[request.key] else { continue }
      try await versions(of: snapshot).verify(check)
    }
    let current = await versions(of: state.read).currentPart(at: path)
    return PartReading(
      key: key, path: current.part.path, value: current.part.value, expected: .digest(current.digest),
      unchangedSince: state.read.unchangedSince, cursor: state.cursor)
  }
}
