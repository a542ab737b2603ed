import MoaiCRDT

/// Journal entries with their outcomes.
package struct LogPage: Sendable {
  package struct Item: Sendable {
    package let revision: Revision
    package let appendedAt: Int64
    package let entry: Entry
    package let outcome: Outcome
    /// By key, the entry's patches that change parts of lines, in whole lines.
    var wholeLines: [StateKey: DocumentPatch] = [:]
  }

  package var entries: [Item] = []
  /// Where the next page starts, or nil if this page is the last. A page may be short and still have a next one.
  package var next: Revision?

  package init() {}
}

extension LogPage.Item {
  package static let answered = Entry.answered + [.text("summary").required, .text("became").required]

  package var json: StateValue {
    showingWholeLines(in: entry.json(revision: revision, appendedAt: appendedAt, outcome: outcome))
  }

  /// ``json`` with a `summary` of the command and what it `became`, for people.
  package var summarized: StateValue {
    let fields = (json.objectValue ?? .empty).setting("summary", to: StateValue(entry.summary))
    return .object(fields.setting("became", to: StateValue(outcome.summary)))
  }
}

/// Reads one page of a journal backwards.
struct BackwardLog: Sendable {
  let filter: LogFilter
  let revisions: Range<Revision>
  let indexer: HistoryIndexer?

  func page(limit: Int, in journal: ReplayableJournal) async throws(SwarmError) -> LogPage {
    var range = revisions
    if let from = filter.from { range = try await first(in: range, after: from - 1, journal)..<range.upperBound }
    if let until = filter.until { range = try await range.lowerBound..<first(in: range, after: until, journal) }
    guard !range.isEmpty else { return LogPage() }
    var page = LogPage()
    let selected = try await select(in: ClosedRange(range), limit: limit, next: &page.next, journal)

    var (entries, bytes): ([(stored: JournalEntry, entry: Entry)], Int) = ([], 0)
    for revision in selected {
      guard entries.count < limit, bytes < HistorySearch.byteLimit else {
        page.next = entries.last?.stored.revision
        break
      }
      let stored = try await read(revision, journal)
      entries.append((stored, try stored.entry(after: revision - 1)))
      bytes += stored.payload.count
    }
    let keys = entries.map {
      HistoryKey(subject: HistorySubject.agent($0.entry.author).bytes, revision: $0.stored.revision)
    }
    let records = Dictionary(try await find(keys, journal).map { ($0.revision, $0) }) { first, _ in first }
    for (stored, entry) in entries {
      guard let outcome = try? records[stored.revision]?.outcome() else {
        await indexer?.discard()
        throw .engine(.failed("the history index lacks entry \(stored.revision) and will be rebuilt; try again"))
      }
      page.entries.append(
        .init(revision: stored.revision, appendedAt: stored.appendedAt, entry: entry, outcome: outcome))
    }
    return page
  }

  /// The newest revisions that have all subjects of the filter. It looks at no more than a full page of candidates.
  private func select(
    in range: ClosedRange<Revision>, limit: Int, next: inout Revision?, _ journal: ReplayableJournal
  ) async throws(SwarmError) -> [Revision] {
    let subjects = filter.subjects
    guard let subject = subjects.first else { return Array(range.reversed().prefix(limit + 1)) }
    let count = subjects.count == 1 ? limit : HistorySearch.pageLimit
    let search = HistorySearch(subject: subject, revisions: range, limit: count + 1)
    let records = try await search.run(indexer, journal)
    var selected = records.map(\.revision).sorted(by: >)
    if search.isSatisfied(by: records) {
      selected.removeLast()
      next = selected.last
    }
    for other in subjects.dropFirst() {
      let keys = selected.map { HistoryKey(subject: other.bytes, revision: $0) }
      var found = Set(try await find(keys, journal).map(\.revision))
      // A write that lost changed nothing, so the index does not list it under its key.
      if filter.kind == .conflict, case .key(let key) = other {
        for revision in selected where !found.contains(revision) {
          let entry = try await read(revision, journal).entry(after: revision - 1)
          if entry.stateKeys.contains(key) { found.insert(revision) }
        }
      }
      selected = found.sorted(by: >)
    }
    return selected
  }

  private func find(_ keys: [HistoryKey], _ journal: ReplayableJournal) async throws(SwarmError) -> [HistoryRecord] {
    try await HistorySearch(keys: keys)?.run(indexer, journal) ?? []
  }

  /// The first revision that was appended after a time, by binary search. Append times ascend unless a clock was reset.
  private func first(
    in range: Range<Revision>, after time: Int64, _ journal: ReplayableJournal
  ) async throws(SwarmError) -> Revision {
    var (low, high) = (range.lowerBound, range.upperBound)
    while low < high {
      let middle = low + (high - low) / 2
      if try await read(middle, journal).appendedAt > time { high = middle } else { low = middle + 1 }
    }
    return low
  }

  private func read(_ revision: Revision, _ journal: ReplayableJournal) async throws(SwarmError) -> JournalEntry {
    guard let stored = try await journal.page(after: revision - 1, upTo: revision).first else {
      throw .corrupt(revision: revision, "the entry is missing")
    }
    return stored
  }
}
