import MoaiCRDT
package import MoaiFlow
import Synchronization

// The note `hint/NAME` holds the sequence of the log's last blob as eight bytes, and then the hint.
extension ClusterStore: SwarmDirectory {
  private static let pingTimeout = Duration.milliseconds(300)

  package func swarms(after: SwarmName?, limit: Int) async throws(JournalError) -> [SwarmName] {
    Array(try await swarms().filter { name in after.map { $0 < name } ?? true }.prefix(limit))
  }

  package func hints(of swarms: [SwarmName]) async throws(JournalError) -> [SwarmName: StoredHint] {
    var hints: [SwarmName: StoredHint] = [:]
    for name in swarms {
      guard let bytes = try await note("hint/\(name)")?.bytes,
        let hint = SwarmHint(decoding: Array(bytes.dropFirst(8)), of: name),
        // This fails if the hint belongs to a deleted swarm of that name.
        let end = try? await store.end(of: hint.status.epoch)
      else { continue }
      hints[name] = StoredHint(hint, isCurrent: bytes.starts(with: Self.bytes(of: end)))
    }
    return hints
  }

  package func save(_ hints: [SwarmHint]) async throws(JournalError) {
    for hint in hints {
      guard let journal = journals.withLock({ $0[hint.status.epoch] }) else { continue }
      // The end is read first, so that a concurrent append makes the hint outdated.
      guard let end = try? await store.end(of: journal.epoch) else { throw .failed("a log's end cannot be read") }
      let sequence = try await journal.head() == hint.status.revision ? end : .max
      let name = "hint/\(hint.status.name)"
      // If another hub is faster, its hint is as good.
      _ = try await replaceNote(name, at: note(name)?.version ?? 0, by: Self.bytes(of: sequence) + hint.encoded())
    }
  }

  private static func bytes(of sequence: UInt64) -> [UInt8] {
    var writer = ByteWriter()
    writer.fixed64(sequence)
    return writer.bytes
  }

  package func isServedElsewhere(_ swarm: SwarmName) async -> Bool {
    guard let epoch = try? await find(swarm).record?.epoch else { return false }
    return await store.neighbours(of: epoch).hasHub(within: Self.pingTimeout)
  }

  package func releaseUnusedJournals() async {
    let unused = journals.withLock { journals in
      Array(journals.keys).compactMap {
        isKnownUniquelyReferenced(&journals[$0]) ? journals.removeValue(forKey: $0) : nil
      }
    }
    for journal in unused { await journal.close() }
  }
}
