import MoaiCRDT

/// The results of a text search: tasks, questions, proposals, messages and keys, each kind newest first.
public struct SearchResults: Sendable, Hashable {
  @nonexhaustive
  public enum Kind: String, Sendable, Hashable, CaseIterable {
    case task, question, proposal, message, key
  }

  public struct Match: Sendable, Hashable {
    public let kind: Kind
    /// The ID of a task, question or proposal, the name of a key, or the cursor of the entry that sent a message.
    public let id: String
    /// A task's number.
    public let number: Int?
    public let title: String
    /// The text around the first word of the query.
    public let excerpt: String
    /// The author.
    public let agent: AgentID?
  }

  public let matches: [Match]
  /// Whether matches were omitted.
  public let more: Bool

  package static let form = JSONRecord<SearchResults>(
    .field("results", \.matches, .list(matchForm.form)), .field("more", \.more, .flag), make: SearchResults.init)

  private static let matchForm = JSONRecord<Match>(
    .field("kind", \.kind, .word), .field("id", \.id, .string), .optional("number", \.number, .count),
    .field("title", \.title, .string), .field("excerpt", \.excerpt, .string), .optional("agent_id", \.agent, .author),
    make: Match.init)

  package var json: StateValue { SearchResults.form.json(of: self) }
}

extension SwarmConnection {
  /// Finds the records that contain all words of a query, ignoring case. It reads every record.
  ///
  /// - Parameters:
  ///   - query: words that are separated by spaces.
  ///   - limit: the most matches of each kind, at most 1,000.
  ///   - includingMessages: whether to search the last 1,000 entries that sent messages. A hub only does so for an admin.
  public func search(
    _ query: String, limit: Int = 20, includingMessages: Bool = true
  ) async throws(SwarmError) -> SearchResults {
    guard let text = TextQuery(query) else {
      throw .invalid(field: "/q", "must have at least one word and at most \(TextQuery.byteLimit) bytes")
    }
    let limit = try Swarm.checked(limit)
    let local = HistoryOperation<SearchResults> { swarm throws(SwarmError) in
      let messages = includingMessages ? try swarm.logReader(LogFilter(kind: .message), before: nil) : nil
      // The scan runs on a copy, outside the swarm's actor.
      return .find { [core = swarm.core] journal async throws(SwarmError) in
        let sent = try await messages?.page(limit: HistorySearch.pageLimit, in: journal).entries ?? []
        return core.search(text, messages: sent, limit: limit)
      }
    }
    let items = [("q", query), ("limit", "\(limit)"), ("messages", includingMessages ? nil : "false")]
    return try await run(
      SwarmOperation(local, request: .get("search", query: items)) { try SearchResults.form.read($0) })
  }
}

extension SwarmState {
  fileprivate func search(_ query: TextQuery, messages: [LogPage.Item], limit: Int) -> SearchResults {
    var (matches, more): ([SearchResults.Match], Bool) = ([], false)
    func collect<Element>(_ elements: some Sequence<Element>, _ match: (Element) -> SearchResults.Match?) {
      var count = 0
      for element in elements {
        guard let found = match(element) else { continue }
        guard count < limit else { return more = true }
        matches.append(found)
        count += 1
      }
    }
    func match(
      _ kind: SearchResults.Kind, _ id: some CustomStringConvertible, number: Int? = nil,
      title: @autoclosure () -> String,
      by agent: AgentID?, _ texts: [String?]
    ) -> SearchResults.Match? {
      query.excerpt(in: texts.compactMap(\.self)).map {
        .init(kind: kind, id: id.description, number: number, title: title(), excerpt: $0, agent: agent)
      }
    }
    collect(tasks.order.reversed()) { id in
      guard let task = tasks[id], case let wanted = task.specification else { return nil }
      let texts =
        [wanted.title, wanted.payload.searchText, wanted.name, task.result?.searchText] + task.notes.map(\.text)
        + task.failures.map(\.reason.string) + wanted.files.map(\.description)
      return match(.task, id, number: task.number, title: wanted.label, by: task.author, texts)
    }
    collect(questions.records.sorted { $0.key > $1.key }) { id, record in
      let texts = [record.question.text, record.end?.answer] + record.question.choices
      return match(.question, id, title: StateValue(record.question.text).label, by: record.author, texts)
    }
    collect(proposals.order.reversed()) { id in
      guard let record = proposals[id], case let body = record.specification.body else { return nil }
      let reasons = record.votes.sorted { $0.key < $1.key }.map(\.value.reason)
      let texts = [body.searchText] + record.specification.options + reasons
      return match(.proposal, id, title: body.label, by: record.author, texts)
    }
    collect(messages.flatMap { item in (item.entry.command?.messages ?? []).map { (item, $0) } }) { item, message in
      let recipient = if case .agent(let agent) = message.recipient { "\(agent)" } else { "everyone" }
      return match(
        .message, Cursor(epoch: epoch, revision: item.revision), title: "\(item.entry.author) to \(recipient)",
        by: item.entry.author, [message.body.searchText])
    }
    collect(state.keys.slots.sorted { state.keys[$0].revision > state.keys[$1].revision }) { slot in
      let key = state.keys.id(of: slot)
      guard let reading = reading(of: key) else { return nil }
      return match(.key, key, title: key.description, by: reading.agent, [key.description, reading.value.searchText])
    }
    return SearchResults(matches: matches, more: more)
  }
}

extension StateValue {
  fileprivate var searchText: String { stringValue ?? JSONWriter.text(self, style: .spaced) }
  fileprivate var label: String { TaskSpecification(payload: self).label }
}
