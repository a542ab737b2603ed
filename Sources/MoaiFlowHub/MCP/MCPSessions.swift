import MoaiFlow
import Synchronization

/// The sessions of MCP clients that use the handshake over HTTP, with their subscriptions and pending requests.
///
/// Sessions live in memory. An ID from another hub process is adopted as an empty session, so clients survive a
/// restart.
final class MCPSessions: Sendable {
  /// Only its owner can use a session.
  struct Owner: Hashable {
    let agent: AgentID
    let swarm: SwarmName
    let token: TokenID?
  }

  final class Session: Sendable {
    let subscriptions = MCPSubscriptions()
    let requests = MCPPendingRequests()
    /// True if another hub process began the session, so that its subscriptions are lost.
    let isAdopted: Bool

    fileprivate init(isAdopted: Bool) { self.isAdopted = isAdopted }

    fileprivate var isIdle: Bool { requests.isEmpty && !subscriptions.hasListener }

    fileprivate func end() {
      subscriptions.end()
      requests.cancelAll()
    }
  }

  /// The maximum number of sessions per owner. Beyond it, the oldest idle one is evicted. Raising it only costs memory.
  private static let limit = 100
  /// The number of owners beyond which idle ones are forgotten. Each login can add an owner.
  private static let ownerLimit = 20_000

  /// Marks the session IDs that this process issued.
  private let prefix: String
  private struct State {
    /// Oldest first.
    var open: [Owner: [(name: String, session: Session)]] = [:]
    /// Adopted sessions that have ended, oldest first. They would otherwise be adopted again.
    var ended: [(owner: Owner, name: String)] = []
    /// The owners that have used a session since the last sweep.
    var active: Set<Owner> = []

    /// Once enough owners have been active, forgets the others. Their clients get 404, and initialize again.
    mutating func noteUse(by owner: Owner) {
      active.insert(owner)
      guard active.count > MCPSessions.ownerLimit else { return }
      let recent = exchange(&active, with: [])
      open = open.filter { recent.contains($0.key) || !$0.value.allSatisfy(\.session.isIdle) }
    }

    /// - Returns: the session that was evicted, which the caller must end outside the lock.
    mutating func add(_ name: String, _ session: Session, of owner: Owner) -> Session? {
      noteUse(by: owner)
      var own = open[owner] ?? []
      own.append((name, session))
      defer { open[owner] = own }
      guard own.count > MCPSessions.limit else { return nil }
      return own.remove(at: own.firstIndex { $0.session.isIdle } ?? 0).session
    }
  }

  private let sessions = Mutex(State())

  init(hub: String) {
    prefix = hub + "-"
  }

  /// - Returns: the session ID.
  func begin(_ id: CommandID, of owner: Owner) -> String {
    let name = prefix + id.description
    let evicted = sessions.withLock { $0.add(name, Session(isAdopted: false), of: owner) }
    evicted?.end()
    return name
  }

  /// - Returns: nil if the session has ended, or if this process issued it to another owner.
  func find(_ name: String, of owner: Owner) -> Session? {
    var evicted: Session?
    defer { evicted?.end() }
    // One lock covers the lookup and the insertion, so that concurrent requests adopt the same session.
    return sessions.withLock { sessions in
      if let known = sessions.open[owner]?.first(where: { $0.name == name }) {
        sessions.noteUse(by: owner)
        return known.session
      }
      if name.hasPrefix(prefix) || sessions.ended.contains(where: { $0 == (owner, name) }) { return nil }
      let adopted = Session(isAdopted: true)
      evicted = sessions.add(name, adopted, of: owner)
      return adopted
    }
  }

  /// Ends a session, its stream and its pending requests.
  func end(_ name: String, of owner: Owner) -> Bool {
    let session = sessions.withLock { sessions -> Session? in
      guard let index = sessions.open[owner]?.firstIndex(where: { $0.name == name }) else { return nil }
      let session = sessions.open[owner]?.remove(at: index).session
      if sessions.open[owner]?.isEmpty == true { sessions.open[owner] = nil }
      if session?.isAdopted == true {
        sessions.ended.append((owner, name))
        if sessions.ended.count > MCPSessions.limit { sessions.ended.removeFirst() }
      }
      return session
    }
    session?.end()
    return session != nil
  }
}
