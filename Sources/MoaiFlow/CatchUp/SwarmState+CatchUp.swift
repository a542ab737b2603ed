import MoaiCRDT

extension SwarmState {
  private typealias Kind = CatchUpPosition.Kind
  private typealias Place = CatchUpPosition.Place

  /// What concerns an agent after what it has acknowledged, within so many bytes of JSON. O(what it is shown, and what it holds or is
  /// asked).
  ///
  /// - Parameter silent: peers that hold something and are silent, which no entry says.
  func catchUp(_ agent: AgentID, byteLimit: Int, silent: [CatchUpItem] = []) -> CatchUpPage {
    let reader = roster.catchUps[agent]
    let position = reader.position
    var items: [CatchUpItem] = []
    var leases = 0
    var reached = position
    var bytes = CatchUpPage.frameBytes
    var isFull = false
    // Whether the cursor gets on, which the silent do not bring about.
    var hasMoved = false
    func size(of item: CatchUpItem) -> Int { JSONWriter.bytes(item.json, style: .spaced).count + 2 }
    for kind in Kind.allCases where !isFull {
      if kind == .agents {
        // They are told of in each page, so that they must leave room for what is told once.
        let limit = bytes + (byteLimit - bytes) / 2
        for item in silent {
          let size = size(of: item)
          guard bytes + size <= limit else { continue }
          bytes += size
          items.append(item)
        }
      }
      forEach(kind, concerning: agent, after: position[kind]) { place, item in
        let size = size(of: item)
        isFull = bytes + size > byteLimit && hasMoved
        guard !isFull else { return false }
        bytes += size
        hasMoved = true
        items.append(item)
        if kind == .leases { leases += 1 }
        reached[kind] = place
        return true
      }
    }
    // They come in the order in which they were taken, so that none is missed; the one that ends first is the most urgent.
    items[..<leases].sort {
      ($0.content["expires_at"]?.stringValue ?? "") < ($1.content["expires_at"]?.stringValue ?? "")
    }
    let known = position[.keys].order == 0 ? 0 : max(position[.keys].order, reader.since)
    // Of all that it would be told, only deleted keys are forgotten behind the horizon.
    let isIncomplete = known > 0 && known < min(horizon.revision, state.lastForgotten)
    if !isFull {
      reached.finish(at: revision)
      // There may be nothing else to acknowledge, and it would be told for ever.
      if isIncomplete { reached[.keys] = .end(of: revision) }
    }
    return CatchUpPage(
      items: items, cursor: CatchUpCursor(epoch: epoch, position: reached, of: agent), more: isFull,
      isIncomplete: isIncomplete)
  }

  /// What has happened after a position that concerns an agent, each kind once. Changed keys do only if one of them begins as asked.
  func concerns(
    of agent: AgentID, after position: CatchUpPosition, keys prefixes: [UTF8String]
  ) -> Set<CatchUpItem.Kind> {
    var found: Set<CatchUpItem.Kind> = []
    // What it has taken itself is no news.
    for kind in Kind.allCases where kind != .leases && (kind != .keys || !prefixes.isEmpty) {
      forEach(kind, concerning: agent, after: position[kind], keys: prefixes) { _, item in
        found.insert(kind == .keys ? .state : item.kind)
        // Outcomes are of several kinds.
        return kind == .outcomes
      }
    }
    return found
  }

  /// The items behind ``concerns(of:after:keys:)``, most urgent first, as far as they fit into 8 KiB.
  func events(for agent: AgentID, after position: CatchUpPosition, keys prefixes: [UTF8String]) -> [CatchUpItem] {
    var (items, room): ([CatchUpItem], Int) = ([], 8 << 10)
    for kind in Kind.allCases where kind != .leases && (kind != .keys || !prefixes.isEmpty) && room > 0 {
      forEach(kind, concerning: agent, after: position[kind], keys: prefixes) { _, item in
        room -= item.json.encodedSize
        if room > 0 { items.append(item) }
        return room > 0
      }
    }
    return items
  }

  /// The fields of a map that were written or removed after a revision. Empty if the whole map is newer than that.
  private func changedFields(of slot: Int, since revision: Revision) -> [UTF8String] {
    let change = state.change(of: slot, since: revision, asValue: false, agents: agents)
    guard case .operations(let operations) = change.content else { return [] }
    return operations.compactMap {
      switch $0 {
      case .put(let field, _), .removeField(let field): field
      default: nil
      }
    }
  }

  /// - Parameter prefixes: keys that begin otherwise are left out before their values are looked at; empty: all count.
  private func forEach(
    _ kind: Kind, concerning agent: AgentID, after place: Place, keys prefixes: [UTF8String] = [],
    _ body: (Place, CatchUpItem) -> Bool
  ) {
    switch kind {
    case .leases:
      let held = (tasks.held[agent] ?? []).compactMap { id in tasks[id].map { (id, $0) } }
      let places = held.map { (Place(order: $1.lease?.revision ?? 0, part: $0.place), $0, $1) }
      for (claim, id, task) in places.sorted(by: { $0.0 < $1.0 }) where claim > place {
        guard body(claim, CatchUpItem(holding: id, task)) else { return }
      }
    case .votes:
      for id in proposals.wanting(agent, after: place.order) {
        guard let record = proposals[id] else { continue }
        guard body(.end(of: id.revision), CatchUpItem(wanted: id, record)) else { return }
      }
    case .messages:
      for id in mail.boxes[agent]?.open(after: place.order - 1) ?? [] {
        let sent = Place(order: id.revision, part: UInt64(id.index))
        guard sent > place, let message = mail.message(id, for: agent) else { continue }
        guard body(sent, CatchUpItem(waiting: message)) else { return }
      }
    case .outcomes:
      for (end, item) in outcomes(for: agent, after: place) {
        guard body(end, item()) else { return }
      }
    case .agents:
      roster.rows.forEachChanged(after: place.order) { slot in
        let row = roster.rows[slot]
        let peer = roster.rows.id(of: slot)
        guard peer != agent, row.record.failure != nil || !row.record.isRegistered else { return true }
        return body(.end(of: row.revision), CatchUpItem(gone: peer, row.record, row.revision, tasks))
      }
    case .keys:
      forEachKey(after: place) { changed, slot in
        let key = state.keys.id(of: slot)
        guard prefixes.isEmpty || prefixes.contains(where: { key.name.string.utf8.starts(with: $0.string.utf8) }) else {
          return true
        }
        let reading = state.reading(of: key, agents: agents, cursor: Cursor(epoch: epoch, revision: revision))
        // What was deleted before the agent came, or written by itself since it came last, is no news.
        if reading == nil, changed.order <= roster.catchUps[agent].since { return true }
        if reading?.agent == agent, changed.order > roster[agent]?.incarnation ?? 0 { return true }
        let fields = reading?.type == .map ? changedFields(of: slot, since: place.order) : []
        return body(changed, CatchUpItem(changed: key, reading, fields: fields, at: changed.order))
      }
    }
  }

  /// What an agent lost, what came of the tasks that it gave to others, and of votes in which it had a say. Only what is shown is
  /// made an item.
  private func outcomes(for agent: AgentID, after place: Place) -> [(Place, () -> CatchUpItem)] {
    var outcomes: [(Place, () -> CatchUpItem)] = []
    func add(
      _ revision: Revision, _ number: Revision, _ tag: UInt64, index: Int = 0,
      _ item: @escaping @autoclosure () -> CatchUpItem
    ) {
      // A revision has 47 bits.
      let end = Place(order: revision, part: UInt64(index) << 50 | UInt64(number) << 2 | tag)
      if end > place { outcomes.append((end, item)) }
    }
    for lost in tasks.lost.losses(of: agent, after: place.order - 1) {
      add(lost.revision, lost.task.revision, 0, index: lost.task.index, CatchUpItem(lost: lost, tasks[lost.task]))
    }
    for (id, task) in tasks.ended(for: agent, after: place.order - 1) {
      add(task.end?.revision ?? 0, id.revision, 1, index: id.index, CatchUpItem(ended: id, task))
    }
    for id in proposals.decided(after: place.order - 1) {
      guard let record = proposals[id], record.author == agent || record.elector(agent) != nil else { continue }
      add(record.revision, id.revision, 2, CatchUpItem(decided: id, record))
    }
    for (id, question) in questions.ended(for: agent, after: place.order - 1) {
      add(question.revision, id.revision, 3, CatchUpItem(answered: id, question))
    }
    return outcomes.sorted { $0.0 < $1.0 }
  }

  /// Keys in the order of their last entries; those of one entry by the hashes of their names, so that a page may end between
  /// two of them.
  private func forEachKey(after place: Place, _ body: (Place, Int) -> Bool) {
    var entry: [(place: Place, slot: Int)] = []
    func show() -> Bool {
      defer { entry = [] }
      return entry.sorted { $0.place < $1.place }.allSatisfy { $0.place <= place || body($0.place, $0.slot) }
    }
    var goesOn = true
    state.keys.forEachChanged(after: place.order - 1) { slot in
      let revision = state.keys[slot].revision
      if let last = entry.last, last.place.order != revision { goesOn = show() }
      let hash = Array(state.keys.id(of: slot).name.string.utf8).stableHash
      if goesOn { entry.append((Place(order: revision, part: hash), slot)) }
      return goesOn
    }
    if goesOn { _ = show() }
  }
}

extension TaskID {
  /// Tells tasks apart that one entry added or gave away. A revision has 47 bits.
  fileprivate var place: UInt64 { UInt64(index) << 50 | UInt64(revision) }
}
