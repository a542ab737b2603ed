import MoaiCRDT

/// Says how to read a large change from its own entry, so that the history index need not store it again.
///
/// A change that its entry does not spell out, such as a vote's write, stays in the index.
enum JournalContent: Sendable, Hashable {
  /// The value that the entry's writes give an absent key.
  case value
  /// These of the entry's operations on the key, by position.
  case operations([Int])
  /// The entry's patch.
  case patch

  /// The size from which a change is left in the journal. Listing a smaller one costs no read of its entry.
  static let threshold = 1_024

  /// Returns nil unless the writes give exactly this change.
  ///
  /// - Parameter writes: the entry's writes of the change's key.
  init?(of change: HistoryPage.Change, in writes: [KeyWrite]) {
    switch change.content {
    case _ where change.documentPatch != nil: self = .patch
    case .deleted: return nil
    case .value: self = .value
    case .operations(let operations):
      let written = writes.flatMap(\.operations)
      let positions = Dictionary(zip(written, 0...)) { first, _ in first }
      self = .operations(operations.compactMap { positions[$0] })
    }
    guard completing(change, from: writes) == change else { return nil }
  }

  /// Returns nil if the writes do not have this content.
  fileprivate func completing(_ change: HistoryPage.Change, from writes: [KeyWrite]) -> HistoryPage.Change? {
    var change = change
    change.journalContent = nil
    let operations = writes.flatMap(\.operations)
    let patch = writes.last?.document?.patch
    switch self {
    case .patch:
      guard let patch else { return nil }
      change.documentPatch = patch
    case .value:
      let value = if let patch { try? patch.applied(to: nil) } else { StateValue.applying(operations, to: nil) }
      guard let value else { return nil }
      change.content = .value(value)
    case .operations(let positions):
      guard positions.allSatisfy(operations.indices.contains) else { return nil }
      change.content = .operations(positions.map { operations[$0] })
    }
    return change
  }
}

extension HistoryPage.Change {
  /// The change with any content that the index has left in the journal, and the size of that content.
  func addingContent(of key: StateKey, from journal: ReplayableJournal) async throws(SwarmError) -> (
    change: Self, bytes: Int
  ) {
    guard let journalContent else { return (self, 0) }
    let stored = try await journal.page(after: revision - 1, upTo: revision).first
    let writes = try stored?.entry(after: revision - 1).writes.filter { $0.key == key } ?? []
    guard let whole = journalContent.completing(self, from: writes) else {
      throw .corrupt(revision: revision, "the entry lacks the write that the history index names")
    }
    return (whole, writes.reduce(0) { $0 + ($1.document?.patch.approximateSize ?? $1.approximateSize) })
  }
}

extension HistorySlice<HistoryPage.Change> {
  /// Reads the content that the index has left in the journal. It ends the page early if that content is large.
  func addingContent(of key: StateKey, from journal: ReplayableJournal) async throws(SwarmError) -> HistorySlice {
    var page = self
    var bytes = 0
    for (index, change) in items.enumerated() {
      guard change.journalContent != nil else { continue }
      let whole = try await change.addingContent(of: key, from: journal)
      page.items[index] = whole.change
      bytes += whole.bytes
      // The changes of one entry stay together.
      if bytes > HistorySearch.byteLimit,
        let newer = items[..<index].lastIndex(where: { $0.revision > change.revision })
      {
        page.items.removeSubrange((newer + 1)...)
        page.next = items[newer].revision
        break
      }
    }
    return page
  }
}

// MARK: - Binary form

extension JournalContent {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .value: writer.byte(1)
    case .operations(let positions):
      writer.byte(2)
      writer.list(positions) { $1.count($0) }
    case .patch: writer.byte(3)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    let field = "history.journal_content"
    switch try reader.byte(field) {
    case 1: self = .value
    case 2: self = .operations(try reader.list(field) { reader throws(DecodingFailure) in try reader.position(field) })
    case 3: self = .patch
    case let tag: throw reader.failure(.malformed("\(tag) is not a kind of content"), field)
    }
  }
}
