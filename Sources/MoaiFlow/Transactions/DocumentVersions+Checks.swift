import MoaiCRDT

extension DocumentVersions {
  /// The part that a check of this path covers now, and its digest.
  func currentPart(at path: DocumentPath) async -> (part: CheckedPart, digest: UInt64) {
    await MergeLane.run(for: epoch, bytes: snapshot.size) {
      let part = CheckedPart(path, in: currentValue())
      return (part, part.digest)
    }
  }

  /// Returns the check in the form that needs no history.
  ///
  /// - Throws: `checkFailed` if the part has another value now.
  @discardableResult
  func verify(_ check: DocumentCheck) async throws(SwarmError) -> DocumentCheck {
    let expected: UInt64
    switch check.expected {
    case .digest(let digest): expected = digest
    case .base(let base):
      let seen = try await value(of: base)
      expected = await MergeLane.run(for: epoch, bytes: snapshot.size) { CheckedPart(check.path, in: seen).digest }
    }
    guard await currentPart(at: check.path).digest == expected else {
      throw .refused(.document(.checkFailed(snapshot.key, check.path)))
    }
    return DocumentCheck(path: check.path, expected: .digest(expected))
  }
}
