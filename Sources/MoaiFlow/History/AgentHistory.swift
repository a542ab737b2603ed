import MoaiCRDT

/// The journal entries of one agent, newest first: its commands, and its failures and recoveries.
public struct AgentHistoryPage: Sendable, Hashable {
  public struct Event: Sendable, Hashable {
    public let revision: Revision
    /// When the entry was appended, in milliseconds since 1970.
    public let time: Int64
    /// The entry's author. It is `journal` for an entry that a hub wrote about the agent.
    public let agent: AgentID
    /// The command, described for people.
    public let summary: String
    /// The outcome, described for people.
    public let became: String
  }

  public let events: [Event]
  /// The `before` of the next page, or nil if this page is the last.
  public let next: Revision?
  /// History up to this revision has been pruned.
  public let horizon: Revision
  /// The swarm's latest revision.
  public let revision: Revision
}

extension HeartbeatMonitor {
  /// One page of an agent's history, newest first (rule §6.1). A hub with tokens requires an admin token.
  public func history(
    of agent: String, limit: Int = 50, before: RevisionReference? = nil
  ) async throws(SwarmError) -> AgentHistoryPage {
    let name: AgentID
    do { name = try AgentID(author: agent) } catch { throw .invalid(field: "/agent_id", error.problem) }
    return try await connection.run(.history(of: name, limit: limit, before: before))
  }
}

extension SwarmOperation where Value == AgentHistoryPage {
  fileprivate static func history(of agent: AgentID, limit: Int, before: RevisionReference?) -> Self {
    let local = HistoryOperation<AgentHistoryPage> { swarm throws(SwarmError) in
      try swarm.history(of: .agent(agent), limit: limit, before: before) { record throws(DecodingFailure) in
        [(revision: record.revision, outcome: try record.outcome())]
      } finish: { page, journal async throws(SwarmError) in
        var events: [AgentHistoryPage.Event] = []
        for item in page.items { events.append(try await .init(at: item.revision, item.outcome, in: journal)) }
        return AgentHistoryPage(events: events, next: page.next, horizon: page.horizon, revision: page.head)
      }
    }
    let query = [("limit", "\(limit)"), ("before", before?.queryText)]
    return Self(local, request: .get("agents", "\(agent)", "history", query: query)) {
      try AgentHistoryPage.form.read($0)
    }
  }
}

extension AgentHistoryPage.Event {
  fileprivate init(at revision: Revision, _ outcome: Outcome, in journal: ReplayableJournal) async throws(SwarmError) {
    guard let stored = try await journal.page(after: revision - 1, upTo: revision).first else {
      throw .corrupt(revision: revision, "the entry is missing")
    }
    let entry = try stored.entry(after: revision - 1)
    self.init(
      revision: revision, time: stored.appendedAt, agent: entry.author, summary: entry.summary,
      became: outcome.summary)
  }
}
