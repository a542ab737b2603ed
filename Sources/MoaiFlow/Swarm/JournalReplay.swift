/// Replays a journal, entry by entry, for whoever wants to see what each of them did.
///
/// It begins with the newest kept checkpoint at or before a revision: the horizon if none is named, so that every entry
/// that there is comes. The whole swarm is in memory as it stood after the entry given last.
package struct JournalReplay: Sendable {
  package struct Step: Sendable {
    package let stored: JournalEntry
    package let entry: Entry
    package let applied: SwarmState.Applied
  }

  private static let pageEntries = 1_000
  private static let pageBytes = 8 << 20

  package private(set) var state: SwarmState
  private let journal: ReplayableJournal
  private var page: ArraySlice<JournalEntry> = []

  /// - Parameter revision: the last entry that need not be given; nil: the horizon.
  /// - Throws: `.trimmed` if that lies before the horizon; `.corrupt` if the checkpoint cannot be read.
  package init(_ journal: any Journal, after revision: Revision? = nil, memory: ReplayMemory? = nil)
    async throws(SwarmError)
  {
    self.journal = ReplayableJournal(entries: journal, memory: memory)
    try await memory?.prepareForState()
    let start: Revision
    do throws(JournalError) {
      if let revision { start = revision } else { start = try await journal.horizon() }
    } catch {
      throw SwarmError(error)
    }
    state = try await SwarmState.loading(from: journal, upTo: start, memory: memory)
  }

  /// The next entry, applied; nil at the end of the journal. After nil it may be asked again: entries may have come.
  ///
  /// - Throws: `.corrupt` naming the first entry that is damaged or cannot be decoded; every intact one before it was
  ///   given.
  package mutating func next() async throws(SwarmError) -> Step? {
    if page.isEmpty { page = try await readPage()[...] }
    guard let stored = page.popFirst() else { return nil }
    let entry = try stored.entry(after: state.revision)
    let applied = state.apply(
      entry, revision: stored.revision, appendedAt: stored.appendedAt, payloadHash: stored.payload.stableHash)
    return Step(stored: stored, entry: entry, applied: applied)
  }

  private func readPage() async throws(SwarmError) -> [JournalEntry] {
    let after = state.revision
    let (entries, bytes) = (JournalReplay.pageEntries, JournalReplay.pageBytes)
    do {
      return try await journal.page(after: after, entryLimit: entries, byteLimit: bytes)
    } catch .corrupt(let revision, _) where revision > after + 1 {
      // The entries before the damaged one are intact.
      return try await journal.page(after: after, upTo: revision - 1, entryLimit: entries, byteLimit: bytes)
    }
  }
}

extension JournalReplay {
  /// Attempts to read a swarm that others trim.
  private static let attempts = 10

  /// Whether the newest checkpoint can be read, and all that comes after it, so that the swarm opens. Opening it would write: it ends a trim
  /// that was cut short.
  package static func reachesEnd(of journal: any Journal) async -> Bool {
    for _ in 0..<attempts {
      do throws(SwarmError) {
        var replay = try await JournalReplay(journal, after: .max)
        // Whoever writes on might be as fast as this.
        let head = (try? await journal.head()) ?? .max
        while replay.state.revision < head, try await replay.next() != nil {}
        return true
      } catch {
        // A hub has trimmed what follows the checkpoint, and so has a newer one.
        guard case .trimmed = error else { return false }
      }
    }
    return false
  }
}
