import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The agents of one MCP server. Each is created when a request first needs it.
actor ServerAgents {
  enum Scope: Sendable {
    /// All requests act as one agent, until the client disconnects.
    case connection
    /// Each session that a request names has its own agent, until that session ends.
    case session
  }

  private struct Entry {
    let creation: Task<ServerAgent, any Error>
    /// Nil while the agent is being created.
    var agent: ServerAgent?
    var requestedAt = Date.now
  }

  /// Sessions without hooks never report their end. Above this limit, the least recently used agent leaves.
  private static let limit = 64
  private static let checkInterval = Duration.milliseconds(500)

  let scope: Scope
  private let settings: ServerAgent.Settings
  /// The key is nil for an agent that belongs to no particular session.
  private var entries: [ClientSession?: Entry] = [:]
  /// Ends the agents that were removed, one after another.
  private var departures: Task<Void, Never>?

  init(_ settings: ServerAgent.Settings, scope: Scope) {
    self.settings = settings
    self.scope = scope
  }

  /// The agent that the server may name in its instructions. All sessions of a shared server read the same ones.
  var announced: ServerAgent? {
    get async { scope == .connection ? try? await entries[nil]?.creation.value : nil }
  }

  func agent(for session: ClientSession?) async throws -> ServerAgent {
    let creation = creation(for: session)
    do {
      let agent = try await creation.value
      if let position = entries.firstIndex(where: { $0.value.creation == creation }) {
        entries.values[position].agent = agent
      }
      if let session { agent.bind(to: session) }
      return agent
    } catch {
      // The next request tries again.
      entries = entries.filter { $0.value.creation != creation }
      throw error
    }
  }

  /// Removes the agents of ended sessions, until the task is cancelled.
  func followSessions() async {
    while scope == .session, (try? await Task.sleep(for: ServerAgents.checkInterval)) != nil { removeEndedSessions() }
  }

  /// Ends all agents at once, because the client may kill the server soon.
  func end() async {
    await withDiscardingTaskGroup { group in
      for entry in entries.values { group.addTask { [creation = entry.creation] in try? await creation.value.end() } }
    }
    await departures?.value
  }

  private func creation(for session: ClientSession?) -> Task<ServerAgent, any Error> {
    var key = scope == .session ? session : nil
    if key == nil, entries.count == 1, let only = entries.first { key = only.key }
    // An agent with a chosen name is registered before any session is known. The first session gets it.
    if var entry = entries[key] ?? entries.removeValue(forKey: nil) {
      entry.requestedAt = .now
      entries[key] = entry
      return entry.creation
    }
    removeEndedSessions()
    if entries.count >= ServerAgents.limit,
      let oldest = entries.min(by: { $0.value.requestedAt < $1.value.requestedAt })
    {
      remove(oldest.key)
    }
    let creation = Task { [settings, departures] in
      // A resumed session needs the name that its previous agent is giving up.
      await departures?.value
      return try await ServerAgent(for: session, settings)
    }
    entries[key] = Entry(creation: creation)
    return creation
  }

  private func removeEndedSessions() {
    for (key, entry) in entries where entry.agent?.hasSessionEnded(after: entry.requestedAt) == true { remove(key) }
  }

  private func remove(_ key: ClientSession?) {
    guard let creation = entries.removeValue(forKey: key)?.creation else { return }
    departures = Task { [departures] in
      await departures?.value
      try? await creation.value.endAndFreeName()
    }
  }
}
