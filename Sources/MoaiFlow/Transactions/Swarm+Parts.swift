import MoaiCRDT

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
