import MoaiCRDT

/// A part whose check or bound has refused a write, as it is now. It spares the writer another read.
package struct FailedPart: Sendable {
  /// The most parts of one refusal.
  fileprivate static let limit = 20
  /// The most bytes of their values together.
  fileprivate static let valueBytes = 16 << 10

  let key: StateKey
  let path: DocumentPath
  /// Nil if the part is absent or too large.
  let value: StateValue?
  /// Set if the value is left out.
  let omittedBytes: Int?
  /// For a check or an edit of the part. Nil if the value is left out.
  let base: DocumentBase?

  package static let form = JSONRecord<FailedPart>(
    .field("state_key", \.key, .key), .field("path", \.path, .path), .optional("value", \.value, .anything),
    .optional("value_bytes", \.omittedBytes, .count), .optional("base", \.base, .base)
  ) { FailedPart(key: $0, path: $1, value: $2, omittedBytes: $3, base: $4) }
}

extension Swarm {
  /// The part that a refusal names, and the other parts whose checks or bounds fail now. Empty for another refusal.
  package nonisolated func failedParts(of requests: [WriteRequest], after refusal: Refusal) async -> [FailedPart] {
    var addresses: [PartAddress]
    switch refusal {
    case .document(.checkFailed(let key, let path)), .document(.outOfBounds(let key, let path, _)):
      addresses = [PartAddress(key, path)]
    default: return []
    }
    let keys = Set(requests.filter { $0.check != nil || $0.document != nil }.map(\.key) + [addresses[0].key])
    let snapshots = await step { machine in
      Dictionary(uniqueKeysWithValues: keys.map { ($0, machine.snapshot(of: $0)) })
    }
    for request in requests where addresses.count < FailedPart.limit {
      guard let snapshot = snapshots[request.key] else { continue }
      for path in await versions(of: snapshot).failingPaths(of: request) {
        if !addresses.contains(PartAddress(request.key, path)) { addresses.append(PartAddress(request.key, path)) }
      }
    }
    var room = FailedPart.valueBytes
    var parts: [FailedPart] = []
    for address in addresses.prefix(FailedPart.limit) {
      guard let snapshot = snapshots[address.key] else { continue }
      let part = await versions(of: snapshot).failedPart(at: address.path, valueBytes: room)
      room -= part.value?.encodedSize ?? 0
      parts.append(part)
    }
    return parts
  }
}

extension DocumentVersions {
  fileprivate func failingPaths(of request: WriteRequest) async -> [DocumentPath] {
    if let check = request.check { return (try? await verify(check)) == nil ? [check.path] : [] }
    guard case .edits(let edits)? = request.document?.content, edits.contains(where: { $0.bounds != nil }) else {
      return []
    }
    let root = currentValue()
    return edits.compactMap { edit in
      guard let bounds = edit.bounds, let amount = edit.amount, let path = DocumentPath(edit.path) else { return nil }
      return (try? EditTarget(path, in: root).adding(amount, within: bounds)) == .none ? path : nil
    }
  }

  fileprivate func failedPart(at path: DocumentPath, valueBytes: Int) async -> FailedPart {
    await MergeLane.run(for: epoch, bytes: snapshot.size) {
      let root = currentValue()
      let part = CheckedPart(path, in: root)
      if let bytes = part.value?.encodedSize, bytes > valueBytes {
        return FailedPart(key: snapshot.key, path: part.path, value: .none, omittedBytes: bytes, base: nil)
      }
      typealias Token = DocumentBase.Token
      let base = root.map { root in
        let scope = part.path.isRoot ? nil : Token.scope(of: part.path)
        return DocumentBase(
          .token(
            Token(
              isSent: false, revision: snapshot.revision, hash: Token.hash(of: root, in: snapshot.key), scope: scope)))
      }
      return FailedPart(
        key: snapshot.key, path: part.path, value: part.value, omittedBytes: nil, base: base ?? .revision(0))
    }
  }
}
