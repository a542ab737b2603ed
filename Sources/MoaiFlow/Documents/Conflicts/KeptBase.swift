import MoaiCRDT

/// The base of a kept write to a large document, in a size that depends only on the changes (rule §4.17).
///
/// The key's history gives the exact base. Once that is trimmed, the excerpt gives an equivalent base.
struct KeptBase: Sendable {
  /// A smaller base is kept whole.
  private static let largeBytes = 64 << 10

  /// The key's revision at the conflict.
  let revision: Revision
  /// Leads from the key's value at that revision to the base.
  let patch: DocumentPatch
  /// Nil if the write depends on more of its base than the parts that it changes.
  let excerpt: ChangeExcerpt?
}

extension KeptBase {
  /// Nil if the whole base should be kept.
  init?(of write: DocumentWrite, seeing sight: DocumentSight, _ versions: DocumentVersions) {
    guard let size = sight.value?.encodedSize, size > Self.largeBytes, let stored = versions.currentValue() else {
      return nil
    }
    let patch = DocumentPatch(from: stored, to: sight.value).compacted(on: stored)
    if sight.certain == nil, sight.earlierWrite == nil, !sight.isRecreated,
      let written = try? write.applied(to: sight.value, field: "")
    {
      let excerpt = ChangeExcerpt(from: sight.value, to: written, on: stored)
      var writer = ByteWriter()
      excerpt.encode(into: &writer)
      if writer.bytes.count + patch.approximateSize < min(size, ConflictTable.recordByteLimit) / 2 {
        self.init(revision: versions.snapshot.revision, patch: patch, excerpt: excerpt)
        return
      }
    }
    guard size > ConflictTable.recordByteLimit else { return nil }
    self.init(revision: versions.snapshot.revision, patch: patch, excerpt: nil)
  }

  func encode(into writer: inout ByteWriter) {
    writer.varint(UInt64(revision))
    patch.encode(into: &writer)
    writer.maybe(excerpt) { $0.encode(into: &$1) }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    revision = try reader.revision("kept.revision")
    patch = try DocumentPatch(from: &reader)
    excerpt = try reader.maybe("kept.excerpt") { reader throws(DecodingFailure) in
      try ChangeExcerpt(from: &reader, depth: ValueLimits.stored.depth)
    }
  }
}

/// The values of a kept document write, as patches from its base.
struct KeptValues: Sendable {
  var written: DocumentPatch?
  var certain: DocumentPatch?
  var earlierWrite: DocumentPatch?

  /// Puts the values into the write and its sight, which must have the base.
  func restore(_ write: inout DocumentWrite, _ sight: inout DocumentSight) throws(DocumentPatch.Mismatch) {
    if let value = try written?.applied(to: sight.value) { write.content = .value(value) }
    sight.certain = try certain?.applied(to: sight.value)
    sight.earlierWrite = try earlierWrite?.applied(to: sight.value)
  }
}

extension Swarm {
  /// A kept request with the bases of its large documents.
  ///
  /// - Throws: `.trimmed` if a base can no longer be rebuilt.
  nonisolated func request(in record: ConflictTable.Record) async throws(SwarmError) -> KeptRequest {
    var request = try record.decodedRequest()
    for (index, write) in request.writes.enumerated() {
      guard let base = request.bases[write.key], var document = write.document, var sight = request.sights[write.key]
      else { continue }
      let versions = versions(of: await snapshot(of: write.key))
      var past: StateValue?
      do throws(SwarmError) { past = try await versions.value(at: base.revision) } catch {
        guard case .trimmed = error else { throw error }
      }
      sight.value = past.flatMap { try? base.patch.applied(to: $0) }
      if sight.value == nil || (try? request.values[write.key]?.restore(&document, &sight)) == nil {
        let sides = await MergeLane.run(for: versions.epoch, bytes: versions.snapshot.size) {
          base.excerpt?.sides(in: versions.currentValue())
        }
        if case .value = document.content, let written = sides?.written { document.content = .value(written) }
        guard let sides, (try? document.applied(to: sides.base, field: "")) == sides.written else {
          throw .trimmed(
            "the refused write no longer fits \(write.key), whose history was trimmed; discard it, and edit again")
        }
        sight.value = sides.base
      }
      request.writes[index].change = .document(document)
      request.sights[write.key] = sight
    }
    return request
  }
}
