import MoaiCRDT

// The history index stores only patches, some of which change parts of lines. The other forms of a change need the
// key's values, which this rebuilds by undoing the page's patches.
extension DocumentVersions {
  /// The bytes that undoing the patches of one page may copy.
  private static let undoLimit = 1 << 30

  /// Gives each document write in a page the form that the query asks for. It ends the page early if they are large.
  func completing(_ page: HistorySlice<HistoryPage.Change>, for query: HistoryQuery) async throws(SwarmError)
    -> HistorySlice<HistoryPage.Change>
  {
    var result = page
    result.items = []
    // The value after the current change, if undoing the newer changes has produced it.
    var known: StateValue?
    var bytes = 0
    var undone = 0
    var rest = page.items[...]
    while var change = rest.first {
      let isFull = bytes > HistorySearch.byteLimit || undone > Self.undoLimit || result.items.count >= query.limit
      // The changes of one entry stay together.
      if isFull, let last = result.items.last, last.revision != change.revision {
        result.next = last.firstRevision ?? last.revision
        break
      }
      rest.removeFirst()
      defer { result.items.append(change) }
      guard let patch = change.documentPatch,
        !query.asPatches || patch.hasTextChanges || query.combinesRuns && change.mayContinue(rest.first)
      else {
        known = nil
        continue
      }
      var after = known
      if after == nil { after = try await value(at: change.revision) }
      known = try? patch.reversed.applied(to: after)
      undone += snapshot.size
      if query.combinesRuns { takeRun(endingIn: &change, from: &rest, before: &known, undone: &undone) }
      let lines = change.firstRevision == nil ? patch.inWholeLines(on: known) : DocumentPatch(from: known, to: after)
      change.documentPatch = lines
      if change.firstRevision != nil || patch.hasTextChanges { bytes += lines.approximateSize }
      guard !query.asPatches else { continue }
      let operations: [StateOperation] =
        change.type == .map
        ? patch.fieldNames.map { Part.field($0).operation(showing: after?.objectValue?[$0]) }
        : [.assign(after ?? .null)]
      change.content = .operations(operations)
      bytes += KeyWrite(key: snapshot.key, content: .operations(operations)).approximateSize
    }
    return result
  }

  /// Takes the older changes that belong to the same run of typing or streaming.
  ///
  /// - Parameter before: the value before the run.
  private func takeRun(
    endingIn change: inout HistoryPage.Change, from older: inout ArraySlice<HistoryPage.Change>,
    before: inout StateValue?, undone: inout Int
  ) {
    guard var run = change.documentPatch.flatMap({ typing(in: $0, on: before) }) else { return }
    while undone <= Self.undoLimit, change.mayContinue(older.first), let patch = older.first?.documentPatch,
      let earlier = try? patch.reversed.applied(to: before),
      let longer = typing(in: patch, on: earlier)?.followed(by: run)
    {
      run = longer
      before = earlier
      undone += earlier[path: run.path]?.text?.count ?? 0
      change.firstRevision = older.removeFirst().revision
    }
    if change.documentPatch?.hasTextChanges == true { change.textStep = run }
  }

  /// The only step of a patch, if it inserts into a string or changes a typed text.
  private func typing(in patch: DocumentPatch, on old: StateValue?) -> DocumentChange? {
    guard let steps = patch.textSteps(on: old, isTyped: { _ in true }), steps.count == 1, steps[0].splice != nil,
      steps[0].onlyInserts || snapshot.rules.isTyped(steps[0].path)
    else { return nil }
    return steps[0]
  }
}

extension HistoryPage.Change {
  fileprivate func mayContinue(_ older: HistoryPage.Change?) -> Bool {
    older?.agent == agent && older?.documentPatch != nil && combined.isEmpty && older?.combined.isEmpty == true
  }
}
