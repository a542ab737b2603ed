import MoaiCRDT

/// A subscriber to the change feed.
struct FeedSubscriber: Sendable {
  let sink: any FeedSink
  let filter: KeyFilter
  /// The last revision that was sent to the subscriber.
  var known: Revision
}

/// Buffers changes for a subscriber that may be slow. Its methods must not block.
protocol FeedSink: Sendable {
  /// - Returns: false if the sink accepts no more batches.
  func put(_ batch: ChangeBatch, weight: Int) -> Bool
  /// Makes the subscriber catch up from the current state.
  func overflow()
  func end(_ error: SwarmError?)
  var isOpen: Bool { get }
}

extension SwarmMachine {
  /// A page of changes (rule §5.3). A start in another epoch or before the horizon gets a replacing snapshot.
  func changes(_ query: ChangesQuery) throws(SwarmError) -> ChangesPage {
    guard query.limit > 0 else { throw .invalid(field: "/limit", "must be at least 1, not \(query.limit)") }
    guard query.maxBytes > 0 else { throw .invalid(field: "/max_bytes", "must be at least 1, not \(query.maxBytes)") }
    let head = core.revision
    var since: Revision
    var position: Revision
    var mark: UInt32?
    var began = head
    var isSnapshot = false
    switch query.since {
    case .beginning: (since, position) = (0, 0)
    case .head: (since, position) = (head, head)
    case .after(.cursor(let cursor)) where cursor.epoch != epoch: (since, position, isSnapshot) = (0, 0, true)
    case .after(let reference):
      since = try resolve(reference)
      isSnapshot = since < horizon
      if isSnapshot { since = 0 }
      position = since
    case .page(let token) where !token.belongs(to: epoch): (since, position, isSnapshot) = (0, 0, true)
    case .page(let token):
      since = token.since
      position = try resolve(.revision(token.position))
      mark = token.mark(in: epoch)
      isSnapshot = token.isSnapshot
      began = token.began
      // The pass may have begun on a hub that is ahead of this one.
      guard began <= head else { throw .futureRevision(began, head: head) }
      guard since <= position, since <= began else {
        throw .invalid(
          field: "/since", "\(token) is not a page token of this swarm; use the next field of an earlier response")
      }
      // The horizon has overtaken the pass, and tombstones may be gone, so restart with a snapshot.
      if (since == 0 ? began : since) < horizon {
        (since, position, mark, began, isSnapshot) = (0, 0, nil, head, true)
      }
    }
    var page = core.state.changes(
      since: since, position: position, behind: mark, began: began, isSnapshot: isSnapshot, query: query, head: head,
      epoch: epoch, agents: core.agents)
    if query.withOrigins, page.next == nil { page.replicas = core.replicas.progress(since: since) }
    return page
  }

  /// Returns a page of missed changes. If it is the last page, `sink` is subscribed to all later changes.
  mutating func attach(
    at start: ChangesStart, matching filter: KeyFilter, _ sink: any FeedSink
  ) throws(SwarmError) -> (batches: [ChangeBatch], next: PageToken?, cursor: Cursor) {
    let page = try changes(ChangesQuery(since: start, filter: filter))
    var missed: [ChangeBatch] = []
    var known = start == .head ? core.revision : start.knownRevision
    // The last page of a pass carries the cursor, so it is sent even if it is empty.
    if !page.changes.isEmpty || page.isSnapshot || !page.isFirst {
      missed.append(ChangeBatch(page, after: start.knownRevision))
      known = core.revision
    }
    if page.next == nil {
      forgetLeavers()
      subscribers.append(FeedSubscriber(sink: sink, filter: filter, known: known))
    }
    return (missed, page.next, Cursor(epoch: epoch, revision: known))
  }

  /// Drops closed subscribers that no change has reached since. On average it costs two checks per new subscriber.
  private mutating func forgetLeavers() {
    guard subscribers.count >= subscriberLimit else { return }
    subscribers.removeAll { !$0.sink.isOpen }
    subscriberLimit = max(64, 2 * subscribers.count)
  }

  /// Sends an entry's changes to the subscribers that match, and drops those that have left or fallen behind.
  mutating func feed(_ all: [StateChange], of applied: SwarmState.Applied) {
    guard !subscribers.isEmpty else { return }
    var hasLeavers = false
    // Computed once, because most subscribers have no filter and the cost is linear in the size of the values.
    let wholeWeight = SwarmMachine.weight(of: all)
    for index in subscribers.indices {
      let filter = subscribers[index].filter
      let changes = filter == .all ? all : all.filter { filter.matches($0.key) }
      if changes.isEmpty { continue }
      let weight = filter == .all ? wholeWeight : SwarmMachine.weight(of: changes)
      let batch = ChangeBatch(
        after: subscribers[index].known, cursor: cursor, agent: applied.decidedWrites?.author ?? applied.author,
        timestamp: applied.timestamp, changes: changes, isSnapshot: false, isFirst: true)
      subscribers[index].known = core.revision
      if !subscribers[index].sink.put(batch, weight: weight) { hasLeavers = true }
    }
    if hasLeavers { subscribers.removeAll { !$0.sink.isOpen } }
  }

  private static func weight(of changes: [StateChange]) -> Int {
    changes.reduce(0) { $0 + 1 + $1.approximateSize / FeedMailbox.unit }
  }
}

extension ChangesStart {
  fileprivate var knownRevision: Revision {
    switch self {
    case .beginning, .head: 0
    case .after(.revision(let revision)): revision
    case .after(.cursor(let cursor)): cursor.revision
    case .page(let token): token.since
    }
  }
}
