import MoaiCRDT

extension DocumentVersions {
  /// Gives each document write in a page its ``HistoryPage/Change/content``, which holds whole top-level parts.
  ///
  /// The history index stores only the patches, so this rebuilds the values. It ends the page early if they are large.
  func addingContent(to page: HistorySlice<HistoryPage.Change>) async throws(SwarmError) -> HistorySlice<
    HistoryPage.Change
  > {
    var result = page
    // The value after the current change, if undoing the newer changes has produced it.
    var known: StateValue?
    var bytes = 0
    for (index, change) in page.items.enumerated() {
      guard let patch = change.documentPatch else {
        known = nil
        continue
      }
      if bytes > HistorySearch.byteLimit {
        result.items.removeSubrange(index...)
        result.next = page.items[index - 1].revision
        break
      }
      var value = known
      if value == nil { value = try await self.value(at: change.revision) }
      let operations: [StateOperation] =
        change.type == .map
        ? patch.fieldNames.map { Part.field($0).operation(showing: value?.objectValue?[$0]) }
        : [.assign(value ?? .null)]
      result.items[index].content = .operations(operations)
      bytes += KeyWrite(key: snapshot.key, content: .operations(operations)).approximateSize
      known = try? patch.reversed.applied(to: value)
    }
    return result
  }
}
