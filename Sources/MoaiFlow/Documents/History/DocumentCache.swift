import MoaiCRDT

/// Recent versions and patches of one swarm's documents, so that a recent base needs no journal read.
///
/// Its entries never change within an epoch.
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
    /// For a revision at or before the horizon, that horizon. A reader whose snapshot is older than a trim then cannot
    /// bring back a version that the trim has erased.
    var horizon: Revision = 0
  }

  /// Raising it lets slower writers skip undoing patches, but keeps the memory of an idle swarm longer.
  private static let lifetime = Duration.seconds(15)

  let shownValues: ShownValues
  let validValues: ValidValues
  // Separate caches keep a stream of large versions from evicting the patches that can rebuild them.
  private let stored: BudgetedCache<Place, StateValue>
  private let sent: BudgetedCache<Place, StateValue>
  private let links: BudgetedCache<Place, DocumentLink>
  /// The versions that models have read. A model's next call can be minutes away.
  private let retained: BudgetedCache<Place, StateValue>

  init(shownValues: ShownValues? = nil, budget: CacheBudget = .shared) {
    self.shownValues = shownValues ?? ShownValues(budget: budget)
    validValues = ValidValues(budget: budget)
    stored = BudgetedCache(generationBytes: 64 << 20, lifetime: Self.lifetime, budget: budget)
    sent = BudgetedCache(generationBytes: 64 << 20, lifetime: Self.lifetime, budget: budget)
    links = BudgetedCache(generationBytes: 32 << 20, lifetime: Self.lifetime, budget: budget)
    retained = BudgetedCache(generationBytes: 16 << 20, lifetime: .seconds(1_800), budget: budget)
  }

  /// Estimates the memory of a value. Parsed JSON takes one to five times its bytes, but a stored version shares its
  /// unchanged parts with the next one.
  static func memory(ofJSON bytes: Int, _ kind: Place.Kind = .stored) -> Int { bytes * (kind == .stored ? 2 : 4) }

  func value(at place: Place) -> StateValue? {
    guard place.kind == .stored else { return sent[place] }
    return stored[place] ?? retained[place]
  }

  func link(of key: StateKey, at revision: Revision) -> DocumentLink? {
    links[Place(key: key, revision: revision, kind: .stored)]
  }

  func note(_ value: StateValue, at place: Place, bytes: Int) {
    (place.kind == .stored ? stored : sent).store(value, for: place, bytes: Self.memory(ofJSON: bytes, place.kind))
  }

  func retain(_ value: StateValue, at place: Place, bytes: Int) {
    retained.store(value, for: place, bytes: Self.memory(ofJSON: bytes))
  }

  func note(_ link: DocumentLink, of key: StateKey) {
    let bytes = 2 * MemoryLayout<DocumentLink>.stride + Self.memory(ofJSON: link.approximateSize)
    links.store(link, for: Place(key: key, revision: link.revision, kind: .stored), bytes: bytes)
  }

  /// Notes what an entry of this process wrote.
  func note(_ plan: DocumentPlanner.Plan, by author: AgentID, _ outcome: Outcome) {
    // A completion's result can be that of an earlier entry.
    guard !outcome.isRepeat, case .state = outcome.result else { return }
    for write in plan.writes {
      guard case .planned(let planned) = write.change else { continue }
      var link = DocumentLink([planned], by: author, at: outcome.revision)
      if case .planned(let terms) = plan.stage {
        link.copyEdit = terms.copyEdit
        link.isSettlement = terms.settles != nil
      }
      note(link, of: write.key)
      guard let sent = plan.sent[write.key] else { continue }
      note(sent, at: Place(key: write.key, revision: outcome.revision, kind: .sent), bytes: sent.encodedSize)
    }
  }

  /// Drops all values and patches. ``shownValues`` has only revisions, and stays.
  func removeContent() {
    for values in [stored, sent, retained] { values.removeAll() }
    links.removeAll()
    validValues.removeAll()
  }
}
