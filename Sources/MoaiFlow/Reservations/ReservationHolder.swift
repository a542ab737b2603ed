/// An agent, or one of the activities that it runs at the same time, such as a worker's handler (rule §9.20).
struct ReservationHolder: Sendable, Hashable {
  let agent: AgentID
  /// See ``ReservationRequest/scope``.
  var scope: [String] = []

  /// The handler of a task that the agent is about to claim. No valid scope has an empty element, so it is new.
  static func newHandler(of agent: AgentID) -> ReservationHolder { ReservationHolder(agent: agent, scope: [""]) }

  /// Whether the two may not have the same file or name. A scope shares with the scopes inside it and around it.
  func excludes(_ other: ReservationHolder) -> Bool {
    agent != other.agent || zip(scope, other.scope).contains { !$0.utf8.elementsEqual($1.utf8) }
  }

  /// Whether this holder must wait for the files and names of a holding.
  func excludes(_ holding: ReservationTable.Holding) -> Bool {
    guard agent == holding.agent else { return true }
    guard let root = scope.first else { return false }
    guard holding.isTask else { return excludes(holding.holder) }
    // Code outside a handler may have claimed the task itself, so only the handlers of other tasks must wait.
    return root.isEmpty || LeaseToken(root).map { $0 != holding.token } ?? false
  }
}

extension ReservationTable.Holding {
  /// Whether these are the files of a task, rather than a reservation.
  var isTask: Bool { request.lease == token }

  var holder: ReservationHolder { ReservationHolder(agent: agent, scope: isTask ? [token.description] : request.scope) }
}
