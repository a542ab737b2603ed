import MoaiCRDT
import Synchronization

/// Recent versions and patches of this process's documents, so that a recent base needs no journal read.
///
/// What it holds never changes within an epoch. It keeps two generations, and drops the older when the newer is full.
final class DocumentCache: Sendable {
  struct Place: Hashable {
    enum Kind: Hashable {
      /// The stored value at the revision.
      case stored
      /// The value that the write at the revision sent.
      case sent
    }

    let key: StateKey
    let revision: Revision
    let kind: Kind
  }

  private struct Generation {
    var values: [Place: StateValue] = [:]
    var links: [Place: DocumentLink] = [:]
    var bytes = 0
  }

  /// Bytes of JSON in a generation. Raising it lets older bases of large documents skip undoing patches.
  private static let generationBytes = 32 << 20
  private static let overhead = 256

  let shownValues = ShownValues()
  let validValues = ValidValues()
  private let generations = Mutex((newer: Generation(), older: Generation()))

  func value(at place: Place) -> StateValue? {
    generations.withLock { $0.newer.values[place] ?? $0.older.values[place] }
  }

  func link(of key: StateKey, at revision: Revision) -> DocumentLink? {
    let place = Place(key: key, revision: revision, kind: .stored)
    return generations.withLock { $0.newer.links[place] ?? $0.older.links[place] }
  }

  func note(_ value: StateValue, at place: Place, bytes: Int) { add(bytes: bytes) { $0.values[place] = value } }

  func note(_ link: DocumentLink, of key: StateKey) {
    add(bytes: link.approximateSize) {
      $0.links[Place(key: key, revision: link.revision, kind: .stored)] = link
    }
  }

  /// Notes what an entry of this process wrote.
  func note(_ plan: DocumentPlanner.Plan, by author: AgentID, _ outcome: Outcome) {
    let writes: [WriteRequest]
    switch (plan.body, outcome.result) {
    case _ where outcome.isRepeat: return
    case (.write(let planned), .state), (.task(_, let planned), .state): writes = planned
    // A completion's result can be that of an earlier entry.
    default: return
    }
    for write in writes {
      guard case .planned(let planned) = write.change else { continue }
      note(DocumentLink([planned], by: author, at: outcome.revision), of: write.key)
      guard let sent = plan.sent[write.key] else { continue }
      note(sent, at: Place(key: write.key, revision: outcome.revision, kind: .sent), bytes: sent.encodedSize)
    }
  }

  private func add(bytes: Int, _ change: (inout Generation) -> Void) {
    // The dropped generation is freed outside the lock.
    _ = generations.withLock { generations -> Generation? in
      change(&generations.newer)
      generations.newer.bytes += bytes + DocumentCache.overhead
      guard generations.newer.bytes > DocumentCache.generationBytes else { return nil }
      return exchange(&generations.older, with: exchange(&generations.newer, with: Generation()))
    }
  }
}
