public import MoaiCRDT

/// The last author of a part of a document, or of a run of its lines (rule §6.5).
public struct PartAuthor: Sendable, Hashable {
  public let path: DocumentPath
  /// For a text, the first line of the run, counted from 1.
  public let line: Int?
  /// For a text, the number of lines in the run.
  public let lineCount: Int?
  public let agent: AgentID
  public let timestamp: Timestamp
  public let revision: Revision

  package static let form = JSONRecord<PartAuthor>(
    .field("path", \.path, .path), .optional("line", \.line, .count), .optional("line_count", \.lineCount, .count),
    .field("agent_id", \.agent, .author), .timestamp(\.timestamp), .field("revision", \.revision, .integer)
  ) { PartAuthor(path: $0, line: $1, lineCount: $2, agent: $3, timestamp: $4, revision: $5) }
}

/// Follows the authors of a document's parts through a replay of the journal.
struct DocumentTrace {
  private var value: StateValue?
  private var authorship = Authorship(0)
  private var authors: [KeyExplanation.Author]

  /// Starts from a key's record, which knows only the authors of its top-level parts.
  init(of key: StateKey, in state: SwarmState) {
    guard let reading = state.reading(of: key), let slot = state.state.keys.slot(of: key) else {
      // No part has this author, because the change that creates the key replaces it.
      authors = [.init(agent: .journal, timestamp: Timestamp(milliseconds: 0), revision: 0)]
      return
    }
    let record = state.state.keys[slot].record
    let agents = state.agents
    value = reading.value
    authors = [.init(agent: reading.agent, timestamp: reading.timestamp, revision: reading.revision)]
    var numbers: [Revision: Int] = [:]
    for case .field(let name) in record.parts.sorted(by: { $0.precedes($1) }) {
      guard let written = record.writes(of: .field(name)).shown(agents) else { continue }
      if numbers[written.entered] == nil {
        numbers[written.entered] = authors.count
        authors.append(.init(agent: agents[written.agent], timestamp: written.timestamp, revision: written.entered))
      }
      authorship.apply(
        .fields([.init(name: name, patch: .replace(old: nil, new: nil))]), as: numbers[written.entered] ?? 0)
    }
  }

  /// - Parameter patch: the entry's patch, or nil for a plain write.
  mutating func note(_ new: StateValue?, patch: DocumentPatch?, by author: KeyExplanation.Author) {
    authorship.applyKeepingMovedParts(patch ?? DocumentPatch(from: value, to: new), as: authors.count)
    authors.append(author)
    value = new
  }

  /// The authors at and below a path, in the order of the document, and their total number.
  func parts(at path: DocumentPath, limit: Int) -> (parts: [PartAuthor], count: Int) {
    guard let target = try? EditTarget(path, in: value), let part = target.value else { return ([], 0) }
    var parts: [PartAuthor] = []
    var count = 0
    func add(_ path: DocumentPath, lines: Range<Int>? = nil, _ change: Int) {
      count += 1
      guard count <= limit else { return }
      let author = authors[change]
      parts.append(
        PartAuthor(
          path: path, line: lines.map { $0.lowerBound + 1 }, lineCount: lines?.count, agent: author.agent,
          timestamp: author.timestamp, revision: author.revision))
    }
    func visit(_ value: StateValue, _ node: Authorship, _ path: DocumentPath) {
      switch value {
      case .object(let object) where !node.fields.isEmpty && !object.isEmpty:
        for field in object.fields { visit(field.value, node[.field(field.name)], path.appending(field.name)) }
      case .array(let items) where !node.elements.isEmpty && !items.isEmpty:
        let hasIDs = items.itemIDs != nil
        for (index, item) in items.enumerated() {
          let segment = ListSelector.segment(of: hasIDs ? item : .null, at: index)
          visit(item, node[.index(index)], path.appending(segment))
        }
      case .string(let text) where !node.elements.isEmpty && text.count > 0:
        let lineCount = text.lineCount
        var start = 0
        for end in 1...lineCount where end == lineCount || node[.index(end)].change != node[.index(start)].change {
          add(path, lines: start..<end, node[.index(start)].change)
          start = end
        }
      default: add(path, node.latest)
      }
    }
    visit(part, target.steps.reduce(authorship) { $0[$1] }, path)
    return (parts, count)
  }
}
