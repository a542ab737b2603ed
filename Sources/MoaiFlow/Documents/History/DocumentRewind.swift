import MoaiCRDT

/// Rewinds one key that has patches, by merging the reverse of each covered entry, newest first (rule §6.6).
///
/// Applying the other entries again, as ``Counterfactual`` does, would put their patches at the wrong indices.
struct DocumentRewind {
  struct Result {
    /// Nil if the key would be absent.
    let record: KeyRecord?
    /// The parts that stay, because other entries have changed them since.
    let conflicts: [MergeConflict]
    var combined: [CombinedChange] = []
  }

  private let key: StateKey
  private let covered: Set<Revision>
  private let first: Revision
  /// The key before the first covered entry, and its value after the last step.
  private var origin: KeyRecord?
  private var value: StateValue?
  /// The key's latest record that was not deleted.
  private var lastLive: KeyRecord.Header?
  private var steps: [(revision: Revision, patch: DocumentPatch)] = []
  private var hasCoveredDeletion = false
  private var isRecreated = false

  /// Reads the changes of some keys from the journal, and rewinds each.
  ///
  /// - Parameter covered: by key, the revisions to take back.
  static func run(
    _ covered: [StateKey: Set<Revision>], _ scan: HistoryScan, _ journal: ReplayableJournal
  ) async throws(SwarmError) -> [StateKey: Swift.Result<Result, RewindReport.Obstacle>] {
    guard !covered.isEmpty else { return [:] }
    var rewinds = Dictionary(
      uniqueKeysWithValues: covered.map { ($0, DocumentRewind(key: $0, covered: $1, first: $1.min() ?? 0)) })
    let starts = Dictionary(grouping: rewinds.values, by: \.first).mapValues { $0.map(\.key) }
    var walk = JournalWalk(journal, from: scan.start, through: scan.end.revision)
    while let step = try await walk.next() {
      for key in starts[step.revision] ?? [] { rewinds[key]?.begin(in: walk.state) }
      for key in Set(walk.apply(step).changes.map(\.key)) { rewinds[key]?.note(step.revision, in: walk.state) }
    }
    return rewinds.mapValues { rewind in
      Swift.Result { () throws(RewindReport.Obstacle) in try rewind.result(scan.end) }
    }
  }

  private init(key: StateKey, covered: Set<Revision>, first: Revision) {
    self.key = key
    self.covered = covered
    self.first = first
  }

  private func record(in state: SwarmState) -> KeyRecord? {
    state.state.keys.slot(of: key).map { state.state.keys[$0].record }.flatMap { $0.isDeleted ? nil : $0 }
  }

  private mutating func begin(in state: SwarmState) {
    origin = record(in: state)
    value = origin?.view(state.agents)
    lastLive = origin?.header
  }

  private mutating func note(_ revision: Revision, in state: SwarmState) {
    guard revision >= first else { return }
    let record = record(in: state)
    if let header = record?.header {
      let isTakenOver = value == nil && hasCoveredDeletion && !covered.contains(revision)
      if isTakenOver || header.type != lastLive?.type ?? header.type { isRecreated = true }
      lastLive = header
    }
    hasCoveredDeletion = record == nil && covered.contains(revision)
    let new = record?.view(state.agents)
    steps.append((revision, DocumentPatch(from: value, to: new)))
    value = new
  }

  private func result(_ end: SwarmState) throws(RewindReport.Obstacle) -> Result {
    let current = record(in: end)
    guard let header = lastLive else { return Result(record: current, conflicts: []) }
    guard !isRecreated, header.type == .map || header.type == .register else { throw .recreated }
    var rewound = value
    var after = value
    var conflicts: [MergeConflict] = []
    var combined: [CombinedChange] = []
    for step in steps.reversed() {
      let before = try? step.patch.reversed.applied(to: after)
      if covered.contains(step.revision) {
        var merger = Merger(sameChange: .accept) { _ in .stored }
        merger.isRewind = true
        merger.rules = end.settings.settings.policy(for: key)?.merge ?? MergeRules()
        merger.useFormat(ofKey: key.name.string)
        rewound = merger.merge(after, rewound, before)
        combined += merger.combined.prefix(DocumentResult.conflictLimit - combined.count).map(\.shortened)
        for finding in merger.dropped.prefix(max(0, RewindReport.dependentLimit - conflicts.count)) {
          conflicts.append(finding.item.shortened)
          conflicts[conflicts.count - 1].key = key
        }
      }
      after = before
    }
    return Result(
      record: rewound.map { record(showing: $0, from: current, header, end) }, conflicts: conflicts, combined: combined)
  }

  /// The current record with the parts that differ replaced. A part that returns to its old value keeps its old author.
  private func record(
    showing value: StateValue, from current: KeyRecord?, _ header: KeyRecord.Header, _ end: SwarmState
  ) -> KeyRecord {
    var record =
      current
      ?? KeyRecord(
        header: header, contents: header.type == .map ? .parts([:]) : .register(Writes()),
        recent: RecentChanges(since: 0))
    var wanted: [Part: StateValue] = header.type == .map ? [:] : [.whole: value]
    for field in header.type == .map ? value.objectValue?.fields ?? [] : [] { wanted[.field(field.name)] = field.value }
    for part in Set(record.parts).union(wanted.keys) {
      let shown = record.writes(of: part).shown(end.agents)
      guard shown?.value != wanted[part] else { continue }
      let old = origin?.writes(of: part).shown(end.agents)
      let source = old?.value == wanted[part] ? old : shown ?? old
      record.withWrites(of: part) { writes in
        writes = Writes()
        guard let value = wanted[part] else { return }
        let written = Written(
          value: value, timestamp: source?.timestamp ?? header.timestamp, agent: source?.agent ?? header.agent,
          entered: source?.entered ?? first)
        writes.insert(header.created, written)
      }
    }
    record.header.contentSize = wanted.reduce(0) { $0 + $1.key.viewSize(showing: $1.value) }
    return record
  }
}
