import MoaiFlow
import Synchronization

/// Clients with a handshake over HTTP: what they have subscribed to, and what they may cancel. It is gone with the hub.
final class MCPSessions: Sendable {
  /// Whose a session is: nobody else can use it.
  struct Owner: Hashable {
    let agent: AgentID
    let swarm: SwarmName
    let token: TokenID?
  }

  final class Session: Sendable {
    let subscriptions = MCPSubscriptions()
    let requests = MCPPendingRequests()
    /// An earlier process of the hub began it: what it had subscribed to is forgotten.
    let isAdopted: Bool

    fileprivate init(isAdopted: Bool) { self.isAdopted = isAdopted }

    fileprivate var isIdle: Bool { requests.isEmpty && !subscriptions.hasListener }

    fileprivate func end() {
      subscriptions.end()
      requests.cancelAll()
    }
  }

  /// Sessions of one owner at most; beyond that the oldest goes that does nothing. Raising it costs memory only.
  private static let limit = 100

  /// By which this hub knows its own.
  private let prefix: String
  private struct State {
    /// Oldest first.
    var open: [Owner: [(name: String, session: Session)]] = [:]
    /// Those of earlier processes of the hub that ended here, the oldest first: they would else begin again.
    var ended: [(owner: Owner, name: String)] = []
  }

  private let sessions = Mutex(State())

  init(hub: String) {
    prefix = hub + "-"
  }

  /// - Returns: the session's name.
  func begin(_ id: CommandID, of owner: Owner) -> String {
    let name = prefix + id.description
    _ = add(name, Session(isAdopted: false), of: owner)
    return name
  }

  private func add(_ name: String, _ session: Session, of owner: Owner) -> Session {
    let ended = sessions.withLock { sessions -> Session? in
      var own = sessions.open[owner] ?? []
      own.append((name, session))
      defer { sessions.open[owner] = own }
      guard own.count > MCPSessions.limit else { return nil }
      return own.remove(at: own.firstIndex { $0.session.isIdle } ?? 0).session
    }
    ended?.end()
    return session
  }

  /// - Returns: nil: it has ended, or is somebody else's.
  func find(_ name: String, of owner: Owner) -> Session? {
    let (known, isOver) = sessions.withLock { sessions in
      (
        sessions.open[owner]?.first { $0.name == name }?.session,
        name.hasPrefix(prefix) || sessions.ended.contains { $0 == (owner, name) }
      )
    }
    return known ?? (isOver ? nil : add(name, Session(isAdopted: true), of: owner))
  }

  /// Ends a session, its stream and what it waits for.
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
