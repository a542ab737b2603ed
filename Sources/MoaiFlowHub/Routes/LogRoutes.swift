import HTTPTypes
import MoaiCRDT
import MoaiFlow

extension Route {
  /// The most entries that one request for a filtered page replays.
  private static let scanLimit = 200_000

  static let logRoutes: [Route] = [
    Route(
      .get, "\(swarm)/log",
      "List journal entries with their outcomes: oldest first, newest first with before, or as an event stream",
      needs: .administer,
      query: ["since", "before", "limit", "agent", "task", "key", "kind", "from", "until", "text_steps"],
      answers: ResponseSchema(
        fields: [.list("entries", LogPage.Item.answered).required, .next, .revision, .cursor],
        types: ["text/event-stream"], isResumed: true)
    ) { request, hub in
      if request.wantsEventStream { return try await LogStream.open(for: request, hub) }
      let swarm = try await hub.swarm(of: request)
      let page =
        request.query["before"] == nil
        ? try await forwardPage(request, swarm, hub) : try await backwardPage(request, swarm)
      let head = try await swarm.status().cursor
      return .json([
        "entries": .array(page.entries.map(\.summarized)),
        "next": page.next.map { StateValue(Cursor(epoch: head.epoch, revision: $0).description) } ?? .null,
        "revision": .int(head.revision), "cursor": StateValue(head.description),
      ])
    }
  ]

  private static func forwardPage(_ request: HubRequest, _ swarm: Swarm, _ hub: HubContext) async throws -> LogPage {
    let limit = try request.query.limit()
    var reader = try await hub.log(
      of: swarm, since: try request.query.reference("since"), filter: try await request.logFilter(for: swarm))
    var (page, scanned) = (LogPage(), 0)
    var bytes = 0
    while page.entries.count < limit, scanned < scanLimit, bytes <= LogPage.rebuiltByteLimit,
      let (item, isSelected) = try await reader.next()
    {
      // Only a limited hub shortens pages of large entries, because a client may expect a full page.
      bytes += item.rebuiltBytes + (isSelected && reader.memory != nil ? reader.entryBytes : 0)
      if isSelected { page.entries.append(item) }
      (page.next, scanned) = (item.revision, scanned + 1)
    }
    if try await page.next ?? .max >= swarm.status().revision { page.next = nil }
    return page
  }

  private static func backwardPage(_ request: HubRequest, _ swarm: Swarm) async throws -> LogPage {
    guard request.query["since"] == nil else { throw Problem.invalid("/since", "cannot be combined with before") }
    return try await swarm.log(
      before: request.query["before"] == "head" ? nil : try request.query.reference("before"),
      matching: try await request.logFilter(for: swarm), limit: try request.query.limit())
  }
}

extension HubRequest {
  func logFilter(for swarm: Swarm) async throws -> LogFilter {
    func time(_ name: String) throws(Problem) -> Int64? {
      guard let text = query[name] else { return nil }
      do { return try Timestamp(rfc3339: text).milliseconds } catch {
        throw .invalid("/\(name)", "must be a time: \(error)")
      }
    }
    var filter = LogFilter(kind: try query.choice("kind", of: LogFilter.Kind.self))
    filter.agent = try query.name("agent") { text throws(NameError) in try AgentID(author: text) }
    filter.key = try query.name("key") { text throws(NameError) in try StateKey(text) }
    filter.task = try await task(inQuery: "task", of: swarm)
    (filter.from, filter.until) = (try time("from"), try time("until"))
    filter.keepsTextSteps = try query.flag("text_steps") ?? false
    return filter
  }
}

extension HubContext {
  /// The entries of a swarm after a revision, with the outcomes that a replay computes.
  func log(of swarm: Swarm, since: RevisionReference?, filter: LogFilter) async throws -> LogReader {
    let revision: Revision?
    switch since {
    case nil: revision = nil
    case .revision(let number): revision = number
    case .cursor(let cursor):
      guard cursor.epoch == swarm.epoch else {
        throw SwarmError.trimmed("\(cursor) belongs to another epoch of this swarm; start again without since")
      }
      revision = cursor.revision
    }
    // Another hub may be ahead of this one.
    if let revision { try await swarm.requirePast(Cursor(epoch: swarm.epoch, revision: revision)) }
    return try await LogReader(
      try await swarms.journal(of: swarm.name), after: revision, filter: filter, memory: await swarm.replayMemory())
  }
}
