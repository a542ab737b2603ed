extension SwarmState {
  /// The entry with the part of its caller's scope that fences it.
  func fencing(_ entry: Entry, by handler: HandlerScope) -> Entry {
    var entry = entry
    let scope =
      if let edit = entry.action.copyEdit { handler.copyEdits[edit.number] } else { handler.scope(of: entry.author) }
    guard let scope else {
      entry.scope = nil
      return entry
    }
    // A reference to the method would copy the whole state.
    entry.scope = scope.filter { hasIssued($0) }?.part(fencing: entry.action)
    return entry
  }

  /// Whether a token is of this swarm, also from before a restore. A handler's writes to other swarms are not fenced.
  func hasIssued(_ token: LeaseToken) -> Bool {
    token.epoch == epoch || pastEpochs.contains { $0.epoch == token.epoch }
  }

  /// Why an agent may no longer write in a scope, or nil if it may (rule §9.42).
  func refusal(of scope: Entry.Scope, by agent: AgentID) -> Refusal? {
    if let lease = scope.lease, isLost(lease, by: agent) { return .task(.leaseLost(lease.task)) }
    return scope.locks.first { !reservations.isHeld($0, by: agent, tasks) }.map { .reservation(.lost($0)) }
  }

  /// Whether a lease has ended in another way than by its agent's completion.
  func isLost(_ lease: LeaseToken, by agent: AgentID) -> Bool {
    !tasks.isHeld(lease, by: agent) && tasks.completion(under: lease, by: agent) == nil
  }
}

extension Refusal {
  /// Whether a write was refused because its lease or its lock had ended.
  var isFenced: Bool {
    switch self {
    case .task(.leaseLost), .reservation(.lost): true
    default: false
    }
  }
}
