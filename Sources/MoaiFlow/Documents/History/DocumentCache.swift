import MoaiCRDT
import Synchronization

/// Recent versions and patches of this process's documents, so that a recent base needs no journal read.
///
/// Its entries never change within an epoch.
final class DocumentCache: Sendable {
  struct Place: Hashable {
    enum Kind: Hashable {
      /// The stored value at the revision.
      case stored
      /// The value that the write at the revision sent.
      case sent
      /// The patch of the write at the revision.
      case link
    }

    let key: StateKey
    let revision: Revision
    let kind: Kind
  }

  private enum Item {
    case value(StateValue)
    case link(DocumentLink)
  }

  /// Bytes of JSON in a generation. Raising it lets older bases of large documents skip undoing patches.
  private static let generationBytes = 32 << 20
  private static let overhead = 256

  let shownValues = ShownValues()
  let validValues = ValidValues()
  private let items = Mutex(GenerationalCache<Place, Item>(generationCost: DocumentCache.generationBytes))

  func value(at place: Place) -> StateValue? {
    guard case .value(let value) = items.withLock({ $0[place] }) else { return .none }
    return value
  }

  func link(of key: StateKey, at revision: Revision) -> DocumentLink? {
    let place = Place(key: key, revision: revision, kind: .link)
    guard case .link(let link) = items.withLock({ $0[place] }) else { return nil }
    return link
  }

  func note(_ value: StateValue, at place: Place, bytes: Int) { add(.value(value), at: place, bytes: bytes) }

  func note(_ link: DocumentLink, of key: StateKey) {
    add(.link(link), at: Place(key: key, revision: link.revision, kind: .link), bytes: link.approximateSize)
  }

  /// Notes what an entry of this process wrote.
  func note(_ plan: DocumentPlanner.Plan, by author: AgentID, _ outcome: Outcome) {
    // A completion's result can be that of an earlier entry.
    guard !outcome.isRepeat, case .state = outcome.result else { return }
    for write in plan.writes {
      guard case .planned(let planned) = write.change else { continue }
      var link = DocumentLink([planned], by: author, at: outcome.revision)
      if case .planned(let terms) = plan.stage { link.copyEdit = terms.copyEdit }
      note(link, of: write.key)
      guard let sent = plan.sent[write.key] else { continue }
      note(sent, at: Place(key: write.key, revision: outcome.revision, kind: .sent), bytes: sent.encodedSize)
    }
  }

  private func add(_ item: Item, at place: Place, bytes: Int) {
    // The dropped generation is freed outside the lock.
    _ = items.withLock { $0.store(item, for: place, cost: bytes + DocumentCache.overhead) }
  }
}
