import MoaiCRDT

/// The part of a key that a transaction wants to read.
package struct PartAddress: Sendable, Hashable {
  /// The most parts in one request.
  package static let limit = 100

  let key: StateKey
  let path: DocumentPath

  package init(_ key: StateKey, _ path: DocumentPath) {
    self.key = key
    self.path = path
  }
}

extension SwarmConnection {
  /// Reads parts from one state, and verifies checks in that state.
  ///
  /// - Returns: the first parts, and at least one. Large values leave the others to the next call.
  package func read(_ parts: [PartAddress], confirming checks: [WriteRequest]) async throws(SwarmError) -> [PartReading]
  {
    guard 1...PartAddress.limit ~= parts.count else {
      throw .invalid(field: "/parts", "must have 1 to \(PartAddress.limit) parts, not \(parts.count)")
    }
    let operation = SwarmOperation<[PartReading]>(
      runLocally: { swarm throws(SwarmError) in try await swarm.readings(of: parts, confirming: checks) },
      request: { RemoteRequest(reading: parts, confirming: checks) },
      decode: { fields in
        .init(
          value: parts.count == 1
            ? [try PartReading.form.read(fields)] : try fields.list("parts", PartReading.form.read))
      }, timeout: .zero, isCancellable: false)
    return try await run(operation)
  }
}

extension RemoteRequest {
  fileprivate init(reading parts: [PartAddress], confirming checks: [WriteRequest]) {
    let checks = StateValue.array(checks.map(\.json))
    guard parts.count > 1 else {
      let body: StateValue = ["path": StateValue(parts[0].path.description), "checks": checks]
      self.init(method: .post, path: ["state", parts[0].key.description, "read"], body: body, isRead: true)
      return
    }
    let list: [StateValue] = parts.map { ["state_key": .string($0.key.name), "path": StateValue($0.path.description)] }
    self.init(method: .post, path: ["read"], body: ["parts": .array(list), "checks": checks], isRead: true)
  }
}

extension Swarm {
  /// The bytes of values after which a read takes no further part.
  private static let readingBytes = 4 << 20

  fileprivate nonisolated func readings(of parts: [PartAddress], confirming checks: [WriteRequest])
    async throws(SwarmError) -> [PartReading]
  {
    if let index = parts.firstIndex(where: { $0.path.segments.count > ValueLimits.default.depth }) {
      let field = parts.count == 1 ? "/path" : "/parts/\(index)/path"
      throw .invalid(field: field, "must have at most \(ValueLimits.default.depth) segments")
    }
    let state = try await drive(
      ReadOperation { swarm throws(SwarmError) in
        (
          read: parts.map { swarm.snapshot(of: $0.key) }, checked: try swarm.snapshots(for: checks),
          cursor: swarm.cursor
        )
      })
    for request in checks {
      guard let check = request.check, let snapshot = state.checked[request.key] else { continue }
      try await versions(of: snapshot).verify(check)
    }
    var readings: [PartReading] = []
    var bytes = 0
    for (part, snapshot) in zip(parts, state.read) where bytes < Swarm.readingBytes {
      let current = await versions(of: snapshot).currentPart(at: part.path)
      if parts.count > 1 { bytes += part.path == .root ? snapshot.size : current.part.value?.encodedSize ?? 0 }
      readings.append(
        PartReading(
          key: part.key, path: current.part.path, value: current.part.value, expected: .digest(current.digest),
          unchangedSince: snapshot.unchangedSince, cursor: state.cursor))
    }
    return readings
  }
}
