import MoaiCRDT

/// One difference between two versions of a document, in a short form for a reader who knows the old version.
package struct ReadableChange: Sendable {
  /// Items with an ID are named by it.
  package let path: DocumentPath
  /// In a list, the index of the first new item.
  package var index: Int?
  /// In a text, the first changed line of the new text, from 1.
  package var line: Int?
  /// In a text, the heading above that line.
  package var section: String?
  /// Nil if the change only adds. In a text, it is the changed phrase with a few words around it.
  package var old: StateValue?
  /// Nil if the change only removes.
  package var new: StateValue?
  /// Whether `new` came from another place. The removal there is not listed, and an item with an ID has only that.
  package var isMove = false
  /// The changed part of the old version.
  package let position: StoredPosition

  package static func changes(from old: StateValue, to new: StateValue) -> [ReadableChange] {
    var collector = ChangeCollector()
    collector.add(DocumentPatch(from: old, to: new), from: old, to: new, at: .root, [])
    return collector.changesWithMoves
  }
}

private struct ChangeCollector {
  /// The unchanged words on each side of a changed phrase.
  private static let contextWords = 3
  /// The size from which a changed string shows only its changed phrases.
  private static let longBytes = 100

  private var changes: [ReadableChange] = []
  private var diff = SequenceDiff()

  mutating func add(
    _ patch: DocumentPatch, from old: StateValue?, to new: StateValue?, at path: DocumentPath, _ steps: [PathStep]
  ) {
    switch patch {
    case .replace(.string(let before), .string(let after)) where before.count > ChangeCollector.longBytes:
      addPhrases(from: before, to: after, at: path, line: 0, nil, StoredPosition(steps: steps, span: .whole))
    case .replace(let before, let after):
      changes.append(ReadableChange(path: path, old: before, new: after, position: .init(steps: steps, span: .whole)))
    case .fields(let fields):
      for field in fields {
        add(
          field.patch, from: old?.objectValue?[field.name], to: new?.objectValue?[field.name],
          at: path.appending(field.name),
          steps + [.field(field.name)])
      }
    case .items(let items): add(items, from: old?.arrayValue ?? [], to: new?.arrayValue ?? [], at: path, steps)
    case .lines: addLines(from: old?.text ?? "", to: new?.text ?? "", at: path, steps)
    case .text: break  // A patch between two values has whole lines.
    }
  }

  private mutating func add(
    _ items: [DocumentPatch.ItemChange], from old: [StateValue], to new: [StateValue], at path: DocumentPath,
    _ steps: [PathStep]
  ) {
    var removedItems: Set<StateValue> = []
    var addedItems: Set<StateValue> = []
    for case .splice(_, let removed, let added) in items {
      removedItems.formUnion(removed)
      addedItems.formUnion(added)
    }
    // Equal items without an ID can occur several times, so only `changesWithMoves` pairs those.
    let moved = new.itemIDs == nil || old.itemIDs == nil ? [] : removedItems.intersection(addedItems)
    var growth = 0
    for item in items {
      switch item {
      case .edit(let index, let patch):
        let segment = ListSelector.segment(of: new[index + growth], at: index + growth)
        add(patch, from: old[index], to: new[index + growth], at: path.appending(segment), steps + [.index(index)])
      case .splice(let index, let removed, let added):
        let position = StoredPosition(steps: steps, span: .items(item.oldRange))
        var gone = removed.filter { !moved.contains($0) }
        var start = 0
        repeat {
          let isMove = start < added.count && moved.contains(added[start])
          let run = added[start...].prefix { moved.contains($0) == isMove }
          var change = ReadableChange(path: path, index: index + growth + start, isMove: isMove, position: position)
          if !run.isEmpty { change.new = .array(run.map { isMove ? ["id": $0["id"] ?? .null] : $0 }) }
          if !isMove, !gone.isEmpty { change.old = .array(exchange(&gone, with: [])) }
          if change.old != .none || change.new != .none { changes.append(change) }
          start += run.count
        } while start < added.count || !gone.isEmpty
        growth += added.count - removed.count
      }
    }
  }

  /// Blank lines count only if nothing else has changed. As anchors, they would split a moved section into pieces.
  private mutating func addLines(from old: UTF8String, to new: UTF8String, at path: DocumentPath, _ steps: [PathStep]) {
    let sections = TextSections(new)
    let oldLines = old.lines
    let newLines = new.lines
    let oldFilled = oldLines.indices.filter { !oldLines[$0].isBlankLine }
    let newFilled = newLines.indices.filter { !newLines[$0].isBlankLine }
    func lines(_ range: Range<Int>, of filled: [Int]) -> Range<Int> {
      guard range.isEmpty else { return filled[range.lowerBound]..<filled[range.upperBound - 1] + 1 }
      let place = range.lowerBound > 0 ? filled[range.lowerBound - 1] + 1 : 0
      return place..<place
    }
    let hunks = diff.hunks(
      from: oldFilled.map { oldLines[$0].withoutLineBreak }, to: newFilled.map { newLines[$0].withoutLineBreak }
    )
    .map { Hunk(old: lines($0.old, of: oldFilled), new: lines($0.new, of: newFilled)) }
    for hunk in hunks.isEmpty ? diff.hunks(from: oldLines, to: newLines) : hunks {
      addPhrases(
        from: UTF8String(joining: oldLines[hunk.old]), to: UTF8String(joining: newLines[hunk.new]), at: path,
        line: hunk.new.lowerBound, sections, StoredPosition(steps: steps, span: .lines(hunk.old)))
    }
  }

  /// - Parameter line: the index of the new passage's first line in its text.
  private mutating func addPhrases(
    from old: UTF8String, to new: UTF8String, at path: DocumentPath, line: Int, _ sections: TextSections?,
    _ position: StoredPosition
  ) {
    let oldWords = old.words
    let newWords = new.words
    let context = ChangeCollector.contextWords
    var phrases: [Hunk] = []
    for hunk in diff.hunks(from: oldWords, to: newWords) {
      guard let last = phrases.last, hunk.old.lowerBound - last.old.upperBound <= 3 * context else {
        phrases.append(hunk)
        continue
      }
      phrases[phrases.count - 1] = Hunk(
        old: last.old.lowerBound..<hunk.old.upperBound, new: last.new.lowerBound..<hunk.new.upperBound)
    }
    var line = line
    var done = 0
    for phrase in phrases {
      func excerpt(_ words: [UTF8String], _ range: Range<Int>) -> StateValue? {
        let wider = (range.lowerBound - context..<range.upperBound + context).clamped(to: words.indices)
        return wider.isEmpty ? .none : .string(UTF8String(joining: words[wider]))
      }
      line += UTF8String(joining: newWords[done..<phrase.new.lowerBound]).withBytes(\.lineBreakCount)
      done = phrase.new.lowerBound
      changes.append(
        ReadableChange(
          path: path, line: line + 1, section: sections?.section(at: line)?.heading, old: excerpt(oldWords, phrase.old),
          new: excerpt(newWords, phrase.new), position: position))
    }
  }

  /// The changes, in which an addition that equals a removal is one move.
  var changesWithMoves: [ReadableChange] {
    func content(_ value: StateValue?) -> StateValue? {
      guard let text = value?.text else { return value?.isContainer == true ? value : .none }
      return text.isBlankLine ? .none : .string(text.withBytes { UTF8String(bytes: $0.trimmed) })
    }
    var removals: [StateValue: [Int]] = [:]
    for (index, change) in changes.enumerated() where change.new == .none && (change.line ?? change.index) != nil {
      if let removed = content(change.old) { removals[removed, default: []].append(index) }
    }
    var result = changes.map(Optional.some)
    for (index, change) in changes.enumerated() where change.old == .none {
      // A move to another path must show both paths.
      guard let added = content(change.new), let source = removals[added]?.last, changes[source].path == change.path
      else { continue }
      removals[added]?.removeLast()
      result[source] = nil
      result[index]?.isMove = true
    }
    return result.compactMap(\.self)
  }
}
