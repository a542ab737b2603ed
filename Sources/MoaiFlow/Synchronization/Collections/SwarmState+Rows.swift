import MoaiCRDT

/// The rows of one update.
struct CollectionRows {
  /// The most bytes of JSON with which a collection opens.
  static let openingBytes = 8 << 20

  private var fields: [StateObject.Field] = []
  private(set) var bytes = 0

  var isEmpty: Bool { fields.isEmpty }
  var fitsAnOpening: Bool { bytes <= Self.openingBytes }
  var object: StateObject { StateObject(ascending: fields.sorted { $0.name < $1.name }) }

  /// Each key may be added once.
  mutating func add(_ row: StateValue, as key: UTF8String) {
    fields.append(.init(key, row))
    bytes += key.count + 4 + row.encodedSize
  }
}

// Reads the rows of collections. The swarm keeps nothing for them, so each row comes from the current state.
extension SwarmState {
  /// All rows. It stops as soon as they no longer fit an opening. O(keys with the prefix)
  mutating func rows(of query: CollectionQuery) -> CollectionRows {
    var rows = CollectionRows()
    guard query.source == .state else {
      for id in questions.open where rows.fitsAnOpening {
        if case let row = row(of: id, query), row != .null { rows.add(row, as: UTF8String(id.description)) }
      }
      return rows
    }
    let agents = agents
    state.forEachRecord(matching: query.keys) { key, record in
      if case let row = record.row(of: query, agents), row != .null { rows.add(row, as: key.name) }
      return rows.fitsAnOpening
    }
    return rows
  }

  /// The rows of keys that have changed after a revision, which must not be before the horizon. O(changed keys)
  func rows(of query: CollectionQuery, changedAfter revision: Revision) -> CollectionRows {
    var rows = CollectionRows()
    state.keys.forEachChanged(after: revision) { slot in
      let key = state.keys.id(of: slot)
      guard query.keys.matches(key) else { return true }
      let record = state.keys[slot].record
      let row = query.update(after: record.fields(changedAfter: revision)) { record.row(of: query, agents) }
      if let row { rows.add(row, as: key.name) }
      return rows.fitsAnOpening
    }
    return rows
  }

  /// The rows that the latest entry has changed.
  func rows(of query: CollectionQuery, after changes: [StateChange]) -> CollectionRows {
    var rows = CollectionRows()
    guard query.source == .state else {
      for id in questions.changed(at: revision) { rows.add(row(of: id, query), as: UTF8String(id.description)) }
      return rows
    }
    // A key changes twice if it expires and the same entry writes it again. Its first change is then a deletion.
    var seen: Set<StateKey> = []
    for change in changes where query.keys.matches(change.key) && seen.insert(change.key).inserted {
      let row = query.update(after: change.fields) {
        state.keys.slot(of: change.key).map { state.keys[$0].record.row(of: query, agents) } ?? .null
      }
      if let row { rows.add(row, as: change.key.name) }
    }
    return rows
  }

  private func row(of id: QuestionID, _ query: CollectionQuery) -> StateValue {
    guard questions.open.contains(id), let json = questions.status(of: id)?.json else { return .null }
    return query.row(field: { json.objectValue?[$0] }, whole: { json })
  }
}

extension KeyRecord {
  fileprivate func row(of query: CollectionQuery, _ agents: Agents) -> StateValue {
    guard !isDeleted else { return .null }
    if header.type == .map {
      return query.row(field: { writes(of: .field($0)).shown(agents)?.value }, whole: { view(agents) })
    }
    let object = header.type == .register ? view(agents).objectValue : nil
    return query.row(field: { object?[$0] }, whole: { view(agents) })
  }

  /// Nil if that is not known, or if the key was not a map all the time.
  fileprivate func fields(changedAfter revision: Revision) -> [UTF8String]? {
    guard !isDeleted, header.type == .map, header.createdAt <= revision else { return nil }
    return recent.shown(at: revision)?.keys.compactMap { if case .field(let name) = $0 { name } else { nil } }
  }
}

extension StateChange {
  /// The fields of a map that have changed. Nil for any other change.
  fileprivate var fields: [UTF8String]? {
    guard type == .map, case .operations(let operations) = content else { return nil }
    return operations.compactMap { operation in
      switch operation {
      case .put(let field, _), .removeField(let field): field
      default: nil
      }
    }
  }
}
