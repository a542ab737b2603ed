import MoaiCRDT

extension SwarmState {
  /// The limits of one page of a replay.
  static let pageEntries = 10_000
  static let pageBytes = 16 << 20

  /// Applies the journal's entries after the state's revision, up to `limit` or to the end.
  ///
  /// - Throws: `.corrupt` naming the first entry that is damaged or cannot be decoded.
  mutating func replay(_ journal: any Journal, upTo limit: Revision = .max, memory: ReplayMemory? = nil)
    async throws(SwarmError)
  {
    let journal = ReplayableJournal(entries: journal, memory: memory)
    while revision < limit {
      let page = try await journal.page(after: revision, upTo: limit)
      if page.isEmpty { return }
      for entry in page { _ = try apply(entry) }
    }
  }

  /// Decodes and applies a stored entry.
  mutating func apply(_ stored: JournalEntry) throws(SwarmError) -> Applied {
    apply(
      try stored.entry(after: revision), revision: stored.revision, appendedAt: stored.appendedAt,
      payloadHash: stored.payload.stableHash)
  }
}

extension JournalEntry {
  /// Decodes the entry, which must directly follow `revision`.
  ///
  /// - Throws: `.corrupt` if it does not, or if it cannot be decoded.
  func entry(after revision: Revision) throws(SwarmError) -> Entry {
    guard self.revision == revision + 1 else {
      throw .corrupt(revision: revision + 1, "the journal continues with entry \(self.revision)")
    }
    do throws(DecodingFailure) {
      return try Entry(decoding: payload)
    } catch {
      let isNewer = if case .unknownVersion = error.reason { true } else { false }
      throw .corrupt(revision: self.revision, isNewer ? "a newer MoaiFlow wrote it; upgrade MoaiFlow" : "\(error)")
    }
  }
}

extension [UInt8] {
  /// The hash of an entry's payload that goes into the hash chain.
  package var stableHash: UInt64 {
    var hash = StableHash()
    hash.combine(bytes: self)
    return hash.finalize()
  }
}
