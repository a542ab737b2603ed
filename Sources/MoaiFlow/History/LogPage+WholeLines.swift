import MoaiCRDT

// The log shows a text's changes as whole lines, although an entry may store only a part of a line. A refused entry
// keeps its stored steps, because it left no value to rebuild them from.
extension LogPage.Item {
  /// The approximate size of the rebuilt lines.
  package var rebuiltBytes: Int { wholeLines.values.reduce(0) { $0 + $1.approximateSize } }

  var keysWithTextSteps: [StateKey] {
    guard !outcome.isRepeat, outcome.result.facet?.hasWritten == true
    else { return [] }
    return entry.writes.filter { $0.document?.patch.hasTextChanges == true }.map(\.key)
  }

  /// - Parameter after: the key's value after the entry.
  mutating func addWholeLines(of key: StateKey, after: StateValue?) {
    guard let patch = entry.writes.first(where: { $0.key == key })?.document?.patch else { return }
    wholeLines[key] = patch.inWholeLines(on: try? patch.reversed.applied(to: after))
  }

  func showingWholeLines(in json: StateValue) -> StateValue {
    guard !wholeLines.isEmpty else { return json }
    func replace(in writes: inout StateValue?) {
      guard let items = writes?.arrayValue else { return }
      writes = .array(
        zip(items, entry.writes).map { item, write in
          var item = item
          if let patch = wholeLines[write.key] { item["patch"] = .array(patch.changes.map(DocumentChange.form.json)) }
          return item
        })
    }
    var json = json
    replace(in: &json["writes"])
    for action in ["complete", "write"] {
      guard var content = json["task"]?[action] else { continue }
      replace(in: &content["writes"])
      json["task"]?[action] = content
    }
    return json
  }
}

extension LogPage {
  /// The size of the rebuilt lines at which a page ends.
  package static let rebuiltByteLimit = HistorySearch.byteLimit
}

extension Swarm {
  /// Rebuilds the whole lines of a page whose newest entry is first. It ends the page early if they are large.
  nonisolated func addingWholeLines(to page: LogPage) async throws(SwarmError) -> LogPage {
    var page = page
    var bytes = 0
    for index in page.entries.indices {
      if bytes > LogPage.rebuiltByteLimit {
        page.next = page.entries[index - 1].revision
        page.entries.removeSubrange(index...)
        break
      }
      for key in page.entries[index].keysWithTextSteps {
        let after = try await versions(of: snapshot(of: key)).value(at: page.entries[index].revision)
        page.entries[index].addWholeLines(of: key, after: after)
      }
      bytes += page.entries[index].rebuiltBytes
    }
    return page
  }
}
