import MoaiCRDT

/// A search for the newest records of one key, agent or task (rule §6.1).
struct HistorySearch: Sendable {
  /// The most items in a page.
  static let pageLimit = 1_000
  /// The most changes that a page of runs combines. A longer run continues on the next page.
  static let runLimit = 5_000
  /// The approximate size of a page. The newest entry is always included.
  static let byteLimit = 4 << 20

  private enum Target {
    case newest(HistorySubject)
    /// By revision.
    case exact([Revision: HistoryKey])
  }

  private let target: Target
  let revisions: ClosedRange<Revision>
  /// The number of records to find.
  let limit: Int

  /// - Parameter limit: one more than the page holds, to tell whether there is a next page.
  init(subject: HistorySubject, revisions: ClosedRange<Revision>, limit: Int) {
    (target, self.revisions, self.limit) = (.newest(subject), revisions, limit)
  }

  /// A search for particular records, at most one per revision. Nil if there are no keys.
  init?(keys: [HistoryKey]) {
    guard let first = keys.map(\.revision).min(), let last = keys.map(\.revision).max() else { return nil }
    target = .exact(Dictionary(keys.map { ($0.revision, $0) }) { key, _ in key })
    (revisions, limit) = (first...last, keys.count)
  }

  /// Uses the index if it can, and replays the journal otherwise.
  func run(_ indexer: HistoryIndexer?, _ journal: ReplayableJournal) async throws(SwarmError) -> [HistoryRecord] {
    if let records = try await indexer?.find(self, in: journal) { return records }
    return try await replay(journal)
  }

  func records(in effects: EntryEffects) -> [HistoryRecord] {
    switch target {
    case .newest(let subject): effects.records(about: subject)
    case .exact(let keys):
      keys[effects.revision].map { key in effects.records().filter { $0.subject == key.subject } } ?? []
    }
  }

  func records(in index: any HistoryIndex, among range: ClosedRange<Revision>) async throws -> [HistoryRecord] {
    switch target {
    case .newest(let subject): try await index.records(of: subject.bytes, in: range, limit: limit, byteLimit: byteLimit)
    case .exact(let keys): try await index.records(at: keys.values.filter { range.contains($0.revision) })
    }
  }

  private var byteLimit: Int { if case .newest = target { HistorySearch.byteLimit } else { .max } }

  /// Whether older records are not needed.
  func isSatisfied(by records: [HistoryRecord]) -> Bool {
    records.count >= limit
      || records.count > 1 && records.reduce(0) { $0 + $1.detail.count } > byteLimit
  }

  /// Finds the records without an index, newest first. It costs a replay and the memory of another copy of the swarm.
  func replay(_ journal: ReplayableJournal) async throws(SwarmError) -> [HistoryRecord] {
    let start = try await SwarmState.past(of: journal, at: revisions.lowerBound - 1)
    var walk = JournalWalk(journal, from: start, through: revisions.upperBound)
    var (found, bytes): (ArraySlice<HistoryRecord>, Int) = ([], 0)
    while let step = try await walk.next() {
      let applied = walk.apply(step)
      for record in records(in: EntryEffects(step.entry, applied, in: walk.state)) {
        found.append(record)
        bytes += record.detail.count
      }
      while let oldest = found.first,
        found.count > limit || found.count > 2 && bytes - oldest.detail.count > byteLimit
      {
        bytes -= oldest.detail.count
        found.removeFirst()
      }
    }
    return found.reversed()
  }
}

/// One page of a subject's history, newest first.
struct HistorySlice<Item: Sendable>: Sendable {
  var items: [Item] = []
  /// The `before` of the next page, or nil if this page is the last.
  var next: Revision?
  let horizon: Revision
  let head: Revision
}

/// Runs the step that ``SwarmMachine/history(of:limit:searching:before:decode:finish:)`` returns.
struct HistoryOperation<Answer: Sendable>: LocalOperation {
  let begin: @Sendable (SwarmMachine) throws(SwarmError) -> OperationStep<Answer>

  var isQuestion: Bool { true }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<Answer>
  {
    if let error = swarm.stopped, error != .closed { throw error }
    return try begin(swarm)
  }
}

extension SwarmMachine {
  /// The step that reads one page of a subject's history. The items of one entry stay together.
  ///
  /// - Parameters:
  ///   - searching: the number of items to find, if `finish` makes fewer of them.
  ///   - decode: returns a record's items, oldest first.
  ///   - finish: builds the result from the page.
  func history<Item, Page>(
    of subject: HistorySubject, limit: Int, searching: Int? = nil, before: RevisionReference?,
    decode: @escaping @Sendable (HistoryRecord) throws(DecodingFailure) -> [Item],
    finish: @escaping @Sendable (HistorySlice<Item>, ReplayableJournal) async throws(SwarmError) -> Page
  ) throws(SwarmError) -> OperationStep<Page> {
    guard limit > 0 else { throw .invalid(field: "/limit", "must be at least 1, not \(limit)") }
    let limit = searching ?? min(limit, HistorySearch.pageLimit)
    let empty = HistorySlice<Item>(horizon: horizon, head: core.revision)
    let end = if let before { try resolve(before, field: "/before") - 1 } else { empty.head }
    return .find { [indexer = options.historyIndexer] journal async throws(SwarmError) in
      guard end > empty.horizon else { return try await finish(empty, journal) }
      let search = HistorySearch(subject: subject, revisions: (empty.horizon + 1)...end, limit: limit + 1)
      if let records = try await indexer?.find(search, in: journal) {
        if let page = try? empty.filled(with: records, limit: limit, decode) { return try await finish(page, journal) }
        await indexer?.discard()
      }
      let records = try await search.replay(journal)
      let page: HistorySlice<Item>
      do throws(DecodingFailure) { page = try empty.filled(with: records, limit: limit, decode) } catch {
        throw .engine(.failed("a history record cannot be read: \(error)"))
      }
      return try await finish(page, journal)
    }
  }
}

extension HistorySlice {
  fileprivate func filled(
    with records: [HistoryRecord], limit: Int, _ decode: (HistoryRecord) throws(DecodingFailure) -> [Item]
  ) throws(DecodingFailure) -> HistorySlice {
    var page = self
    var (bytes, oldest): (Int, Revision?) = (0, nil)
    for record in records {
      let items = try decode(record)
      bytes += record.detail.count
      if let oldest, page.items.count + items.count > limit || bytes > HistorySearch.byteLimit {
        page.next = oldest
        break
      }
      page.items += items.reversed()
      oldest = record.revision
    }
    return page
  }
}
