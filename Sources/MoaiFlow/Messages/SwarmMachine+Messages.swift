import MoaiCRDT

/// Somebody who is told of an agent's mail at once, and without waiting.
package struct MailListener: Sendable {
  /// What one entry brought, and the cursor after it. Returns whether he still wants to know.
  package let take: @Sendable ([Message], Cursor) -> Bool

  package init(take: @escaping @Sendable ([Message], Cursor) -> Bool) {
    self.take = take
  }
}

extension SwarmMachine {
  // MARK: Waiting

  /// Wakes who may receive something now, who came first first.
  mutating func wakeReceivers(of agent: AgentID) {
    guard core.roster[agent]?.failure == nil else { return }
    waitQueues.wake(at: .mail(agent), supply: core.mail.boxes[agent]?.visibleCount ?? 0, in: &core, at: now)
    waitQueues.wake(at: .replies(agent), supply: .max, in: &core, at: now)
  }

  /// Something is hidden that was not before: whoever waits has to know until when.
  func lookAgain(for agent: AgentID) {
    waitQueues.wake(at: .mail(agent))
    waitQueues.wake(at: .replies(agent))
  }

  // MARK: Telling

  /// Wakes and tells whoever waits for what an entry brought.
  mutating func deliver(_ arrivals: [MailTable.Arrival]) {
    guard waitQueues.count > 0 || !mailListeners.isEmpty else { return }
    var told: [AgentID: [Message]] = [:]
    for arrival in arrivals {
      for agent in arrival.recipients {
        let isAwaited = !waitQueues[.mail(agent)].isEmpty || !waitQueues[.replies(agent)].isEmpty
        guard isAwaited || mailListeners[agent] != nil, let message = core.mail.message(arrival.message, for: agent)
        else { continue }
        if message.hiddenUntil == nil { wakeReceivers(of: agent) } else { lookAgain(for: agent) }
        if mailListeners[agent] != nil { told[agent, default: []].append(message) }
      }
    }
    for agent in told.keys.sorted() where mailListeners[agent]?.take(told[agent] ?? [], cursor) == false {
      mailListeners[agent] = nil
    }
  }

  /// Has an agent's mail told from now on, in place of who was told before; returns what lies in its mailbox since a cursor, by
  /// entry. Of another epoch, and without one: all of it.
  mutating func listen(
    to agent: AgentID, since: Cursor?, _ listener: MailListener
  ) -> [(messages: [Message], cursor: Cursor)] {
    guard stopped == nil else { return [] }
    mailListeners[agent] = listener
    let known = since?.epoch == epoch ? since?.revision ?? 0 : 0
    var missed: [(messages: [Message], cursor: Cursor)] = []
    for id in core.mail.boxes[agent]?.open(after: known) ?? [] {
      guard let message = core.mail.message(id, for: agent) else { continue }
      let cursor = Cursor(epoch: epoch, revision: id.revision)
      if missed.last?.cursor == cursor {
        missed[missed.count - 1].messages.append(message)
      } else {
        missed.append(([message], cursor))
      }
    }
    return missed
  }

  // MARK: Looking

  /// A page of a mailbox, without taking anything. `dead`: of what was delivered too often.
  func mail(of agent: AgentID, dead: Bool, after: MessageID?, limit: Int) throws(SwarmError) -> MessagePage {
    guard core.roster[agent] != nil || core.mail.boxes[agent] != nil else { throw .refused(.agent(.unknown(agent))) }
    let (ids, next) =
      core.mail.boxes[agent]?.page(dead: dead, after: after, limit: limit, at: now) ?? ([], nil)
    return MessagePage(
      messages: ids.compactMap { core.mail.message($0, for: agent) }, next: next, revision: core.revision)
  }
}
