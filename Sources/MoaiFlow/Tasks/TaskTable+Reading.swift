import MoaiCRDT

/// What others ask about the tasks.
extension TaskTable {
  /// What an agent holds, oldest tasks first, at most so many as an answer names.
  func leases(of agent: AgentID) -> [HeldLease] {
    guard let held = held[agent] else { return [] }
    return held.sorted().prefix(HeldLease.limit).compactMap { task in
      tasks[task]?.lease.map { lease in
        HeldLease(
          token: LeaseToken(task: task, epoch: lease.epoch, revision: lease.revision), expiresAt: lease.expiresAt,
          milliseconds: lease.milliseconds)
      }
    }
  }

  /// The files that a task reserves. Nil if it names none, or no agent holds it.
  func holding(of id: TaskID) -> ReservationTable.Holding? {
    guard withFiles.contains(id), let task = tasks[id], let lease = task.lease else { return nil }
    let token = LeaseToken(task: id, epoch: lease.epoch, revision: lease.revision)
    return ReservationTable.Holding(
      token: token, agent: lease.agent,
      request: ReservationRequest(files: task.specification.files, purpose: task.specification.label, lease: token),
      since: lease.expiresAt - lease.milliseconds, until: lease.expiresAt)
  }

  /// How many tasks wait for one that have not ended.
  func awaiting(_ task: TaskID) -> Int { dependents[task]?.count { tasks[$0]?.state.isFinal == false } ?? 0 }

  /// What a completion came to that is asked for again under the same lease, by the same agent.
  func completion(under token: LeaseToken, by agent: AgentID) -> (completion: TaskCompletion, revision: Revision)? {
    guard let end = tasks[token.task]?.end, let completion = end.completion, completion.token == token,
      completion.agent == agent
    else { return nil }
    return (completion, end.revision)
  }

  /// - Throws: unless this agent holds the token's lease right now.
  func requireHeld(_ token: LeaseToken, by agent: AgentID) throws(TaskRefusal) {
    guard let record = tasks[token.task] else { throw .unknown(token.task) }
    guard let lease = record.lease, lease.epoch == token.epoch, lease.revision == token.revision,
      lease.agent == agent
    else { throw .leaseLost(token.task) }
  }

  func isHeld(_ token: LeaseToken, by agent: AgentID) -> Bool {
    do throws(TaskRefusal) { try requireHeld(token, by: agent) } catch { return false }
    return true
  }

  /// What the newest entry has ended, if that is the one at `revision`.
  func ended(at revision: Revision) -> [TaskID] {
    ends.after(revision - 1).filter { $0.revision == revision }.map(\.task)
  }

  /// What an agent gave to others and has ended after a revision. O(tasks ended since).
  func ended(for author: AgentID, after revision: Revision) -> [(TaskID, TaskRecord)] {
    ends.after(revision).reversed().compactMap { end in
      guard let record = tasks[end.task], record.end?.revision == end.revision, record.author == author,
        record.end?.completion?.agent != author
      else { return nil }
      return (end.task, record)
    }
  }
}
