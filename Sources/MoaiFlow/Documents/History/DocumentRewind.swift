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

  struct Scope {
    /// The entries to take back.
    let covered: Set<Revision>
    /// The first entry that matters. A rewind among the later ones can reach back before the covered entries.
    let start: Revision
  }

  private let key: StateKey
  private let covered: Set<Revision>
  private let first: Revision
  private let rules: MergeRules
  /// By the revision of each earlier rewind of the key, the entries that it covered.
  private let rewinds: [Revision: [Revision]]
  /// The key before the first covered entry.
  private var origin: KeyRecord?
  /// The value before the first step, and after the last.
  private var firstValue: StateValue?
  private var value: StateValue?
  private var hasStarted = false
  /// The key's latest record that was not deleted.
  private var lastLive: KeyRecord.Header?
  private var steps: [TypedTextRewind.Step] = []
  private var hasCoveredDeletion = false
  private var isRecreated = false

  /// Reads the changes of some keys from the journal, and rewinds each.
  static func run(
    _ scopes: [StateKey: Scope], _ scan: HistoryScan, _ journal: ReplayableJournal
  ) async throws(SwarmError) -> [StateKey: Swift.Result<Result, RewindReport.Obstacle>] {
    guard !scopes.isEmpty else { return [:] }
    var rewinds = Dictionary(uniqueKeysWithValues: scopes.map { ($0, DocumentRewind(key: $0, $1.covered, scan)) })
    let firsts = Dictionary(grouping: rewinds.values, by: \.first).mapValues { $0.map(\.key) }
    let starts = Dictionary(grouping: scopes, by: \.value.start).mapValues { $0.map(\.key) }
    var walk = JournalWalk(journal, from: scan.start, through: scan.end.revision)
    while let step = try await walk.next() {
      for key in starts[step.revision] ?? [] { rewinds[key]?.start(in: walk.state) }
      for key in firsts[step.revision] ?? [] { rewinds[key]?.begin(in: walk.state) }
      var keys = Set(walk.apply(step).changes.map(\.key))
      // A rewind that changes nothing still decides what a later one restores.
      if case .state(.rewind(let rewind)) = step.entry.command { keys.formUnion(rewind.effects.map(\.key)) }
      for key in keys { rewinds[key]?.note(step, in: walk.state) }
    }
    return rewinds.mapValues { rewind in
      Swift.Result { () throws(RewindReport.Obstacle) in try rewind.result(scan.end) }
    }
  }

  private init(key: StateKey, _ covered: Set<Revision>, _ scan: HistoryScan) {
    self.key = key
    self.covered = covered
    first = covered.min() ?? 0
    rules = scan.end.settings.settings.policy(for: key)?.merge ?? MergeRules()
    rewinds = scan.timelines[key]?.rewinds ?? [:]
  }

  private func record(in state: SwarmState) -> KeyRecord? {
    state.state.keys.slot(of: key).map { state.state.keys[$0].record }.flatMap { $0.isDeleted ? nil : $0 }
  }

  private mutating func start(in state: SwarmState) {
    firstValue = record(in: state)?.view(state.agents)
    (value, hasStarted) = (firstValue, true)
  }

  private mutating func begin(in state: SwarmState) {
    origin = record(in: state)
    lastLive = origin?.header
  }

  private mutating func note(_ step: JournalWalk.Step, in state: SwarmState) {
    guard hasStarted else { return }
    let (revision, record) = (step.revision, record(in: state))
    let new = record?.view(state.agents)
    if revision >= first, new != value || rewinds[revision] == nil {
      if let header = record?.header {
        let isTakenOver = value == nil && hasCoveredDeletion && !covered.contains(revision)
        if isTakenOver || header.type != lastLive?.type ?? header.type { isRecreated = true }
        lastLive = header
      }
      hasCoveredDeletion = record == nil && covered.contains(revision)
    }
    let patch = DocumentPatch(from: value, to: new)
    let write = step.entry.writes.first { $0.key == key }?.document
    let splices = TypedTextRewind.splices(of: write, patch, from: value, to: new, rules: rules)
    steps.append(TypedTextRewind.Step(revision: revision, patch: patch, splices: splices, covered: rewinds[revision]))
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
    let texts = TypedTextRewind.results(from: firstValue, steps, reverting: covered)
    func isMerged(_ path: DocumentPath) -> Bool { texts[path.namingItems(in: after)] == nil }
    for step in steps.reversed() where step.revision >= first {
      let before = try? step.patch.reversed.applied(to: after)
      if covered.contains(step.revision) {
        var merger = Merger(sameChange: .accept) { _ in .stored }
        merger.isRewind = true
        merger.rules = rules
        merger.useFormat(ofKey: key.name.string)
        rewound = merger.merge(after, rewound, before)
        combined += merger.combined.filter { isMerged($0.path) }.prefix(DocumentResult.conflictLimit - combined.count)
          .map(\.shortened)
        for finding in merger.dropped.filter({ isMerged($0.item.path) }).prefix(
          max(0, RewindReport.dependentLimit - conflicts.count))
        {
          conflicts.append(finding.item.shortened)
          conflicts[conflicts.count - 1].key = key
        }
      }
      after = before
    }
    for (path, text) in texts.sorted(by: { $0.key.description < $1.key.description }) {
      // The merge has removed a field that the covered entries created.
      if text.rewound.count == 0, rewound?[path: path]?.text == nil { continue }
      let (stored, written) = (StateValue.string(text.stored), StateValue.string(text.rewound))
      rewound = rewound?.replacing(at: path.segments[...], with: text.isGarbled ? stored : written)
      guard text.isGarbled else { continue }
      conflicts.append(
        MergeConflict(key: key, path: path, reason: .changed, stored: stored, written: written).shortened)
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
