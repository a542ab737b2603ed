import MoaiCRDT
import MoaiFlow

/// A message in one mailbox, as somebody would note it who only wants to be sure.
struct PlainMail {
  let id: MessageID
  let recipient: AgentID
  let body: StateValue
  let replyTo: MessageID?
  var hiddenUntil: Int64?
  var deliveries = 0
  var isDead = false
}

/// Rules §9.6 and §9.7, every message looked at each time.
extension PlainModel {
  mutating func passTimeForMail() {
    for index in mail.indices {
      guard let until = mail[index].hiddenUntil, until <= time else { continue }
      mail[index].hiddenUntil = nil
      if mail[index].deliveries == limits.deliveries { mail[index].isDead = true }
    }
  }

  /// Whether everybody is there to whom they go, and has room for all of them.
  mutating func mayBeSent(_ messages: [OutgoingMessage], by sender: AgentID) -> Bool {
    for message in messages {
      if case .agent(let agent) = message.recipient, members[agent] == nil { return false }
    }
    let recipients = deliverable(messages, by: sender).flatMap(\.self)
    for agent in Set(recipients).sorted() {
      tidyMailbox(of: agent)
      let waiting = mail.count { $0.recipient == agent && !$0.isDead }
      if waiting + recipients.count(where: { $0 == agent }) > limits.mailbox { return false }
    }
    return true
  }

  /// Of the dead messages of an agent the newest stay. Who sends to it looks after that, and who receives for it.
  private mutating func tidyMailbox(of agent: AgentID) {
    let dead = mail.filter { $0.recipient == agent && $0.isDead }.map(\.id).sorted()
    lose(of: agent, dead.dropLast(limits.deadMessages))
  }

  /// Of the mailboxes of those who have left the last ones stay.
  mutating func noteDeparture(of agent: AgentID) {
    departed.removeAll { $0 == agent }
    departed.append(agent)
    departedAt[agent] = time
    let left = departed.filter { agent in members[agent] == nil && mail.contains { $0.recipient == agent } }
    for agent in left.dropLast(limits.departedMailboxes) { lose(of: agent, mail.map(\.id)[...]) }
  }

  private mutating func lose(of agent: AgentID, _ ids: ArraySlice<MessageID>) {
    lostMail += mail.filter { $0.recipient == agent && ids.contains($0.id) }
    mail.removeAll { $0.recipient == agent && ids.contains($0.id) }
  }

  private func recipients(of message: OutgoingMessage, by sender: AgentID) -> [AgentID] {
    switch message.recipient {
    case .agent(let agent): [agent]
    case .everyone: members.keys.filter { $0 != sender }.sorted()
    }
  }

  /// The recipients of each message. A broadcast skips a failed agent whose mailbox is full.
  private mutating func deliverable(_ messages: [OutgoingMessage], by sender: AgentID) -> [[AgentID]] {
    var all: [[AgentID]] = []
    for message in messages {
      var kept: [AgentID] = []
      for agent in recipients(of: message, by: sender) {
        if message.recipient == .everyone, members[agent]?.hasFailed == true {
          tidyMailbox(of: agent)
          let waiting = mail.count { $0.recipient == agent && !$0.isDead } + all.count { $0.contains(agent) }
          if waiting >= limits.mailbox { continue }
        }
        kept.append(agent)
      }
      all.append(kept)
    }
    return all
  }

  /// §7.8: the mailbox of an agent that left long ago is discarded.
  mutating func discardMailbox(of agent: AgentID) { lose(of: agent, mail.map(\.id)[...]) }

  @discardableResult
  mutating func send(_ messages: [OutgoingMessage], of epoch: Epoch, by sender: AgentID) -> PlainVerdict {
    var ids: [MessageID] = []
    var count = 0
    let deliverable = deliverable(messages, by: sender)
    for (index, message) in messages.enumerated() {
      let deadline = message.replyWithinMilliseconds.map { ".\(time + $0)" } ?? ""
      guard let id = MessageID("\(epoch)-\(revision).\(index)\(deadline)") else { return .refused(.other) }
      ids.append(id)
      // A reply that is waited for is kept for whoever waits, an hour at most.
      let keptUntil = message.replyTo?.replyBy.map { min($0, time + 3_600_000) } ?? 0
      for recipient in recipients(of: message, by: sender) {
        let isRequester = message.replyTo.map { remembers($0.revision, by: recipient) } ?? false
        let copy = PlainMail(
          id: id, recipient: recipient, body: message.body, replyTo: message.replyTo,
          hiddenUntil: keptUntil > time && (isRequester || !rules.contains(.reservesRepliesForRequester))
            ? keptUntil : nil)
        guard deliverable[index].contains(recipient) else {
          lostMail.append(copy)
          continue
        }
        count += 1
        mail.append(copy)
      }
    }
    return .message(.sent(ids, recipients: count))
  }

  mutating func decide(_ command: MessageCommand, of epoch: Epoch, by agent: AgentID) -> PlainVerdict {
    switch command {
    case .send(let messages):
      guard mayBeSent(messages, by: agent) else { return .refused(.message) }
      return send(messages, of: epoch, by: agent)
    case .receive(let limit, let visibility, let replyTo):
      tidyMailbox(of: agent)
      let fitting = mail.indices.filter { index in
        let one = mail[index]
        guard one.recipient == agent, !one.isDead else { return false }
        guard let replyTo else { return one.hiddenUntil == nil }
        return one.replyTo == replyTo && (one.hiddenUntil == nil || one.deliveries == 0)
      }
      var deliveries: [Delivery] = []
      for index in fitting.sorted(by: { mail[$0].id < mail[$1].id }).prefix(limit) {
        mail[index].deliveries += 1
        mail[index].hiddenUntil = time + visibility
        deliveries.append(
          Delivery(message: mail[index].id, number: mail[index].deliveries, hiddenUntil: time + visibility))
      }
      return .message(.received(deliveries))
    case .acknowledge(let ids):
      let before = mail.count
      mail.removeAll { $0.recipient == agent && ids.contains($0.id) }
      return .message(.acknowledged(before - mail.count))
    }
  }
}
