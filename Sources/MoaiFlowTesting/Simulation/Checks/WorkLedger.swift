import MoaiFlow

/// What the outcomes of a journal say about tasks and mail, added up without knowing how they came about: the rules that
/// must hold whatever the models say.
struct WorkLedger {
  private struct Holding {
    let token: LeaseToken
    let agent: AgentID
    var expiresAt: Int64
  }

  private struct Reserved {
    let agent: AgentID
    let request: ReservationRequest
    var expiresAt: Int64?
  }

  private struct Address: Hashable {
    let agent: AgentID
    let message: MessageID
  }

  private let limits: TableLimits
  private var holdings: [TaskID: Holding] = [:]
  private var reserved: [LeaseToken: Reserved] = [:]
  private var completed: [TaskID: LeaseToken] = [:]
  private var deadlines: [TaskID: Int64] = [:]
  private var acknowledged: Set<Address> = []
  private var deliveries: [Address: Int] = [:]
  /// Messages that were sent and not acknowledged, in the order of sending.
  private(set) var waiting: [(agent: AgentID, message: MessageID)] = []

  init(_ limits: TableLimits) {
    self.limits = limits
  }

  /// - Parameters:
  ///   - time: journal time of the entry.
  ///   - outage: the milliseconds by which the entry extends leases.
  ///   - members: who is registered, with their capacities, before the entry.
  /// - Returns: rules that the entry broke.
  mutating func take(
    _ entry: Entry, _ outcome: Outcome, time: Int64, outage: Int64?, members: [AgentID: PlainAgent]
  ) -> [(rule: String, text: String)] {
    var broken: [(rule: String, text: String)] = []
    if let milliseconds = outage {
      for task in holdings.keys { holdings[task]?.expiresAt += milliseconds }
      for (token, one) in reserved where entry.prolongsReservations {
        reserved[token]?.expiresAt = one.expiresAt.map { $0 + milliseconds }
      }
    }
    for (task, holding) in holdings where min(holding.expiresAt, deadlines[task] ?? .max) <= time {
      holdings[task] = nil
    }
    for (token, one) in reserved where one.expiresAt.map({ $0 <= time }) ?? false || !hasLease(one) {
      reserved[token] = nil
    }
    guard !outcome.isRepeat else { return [] }
    switch outcome.result {
    case .agent(.failed), .agent(.unregistered):
      guard case .agent(let command) = entry.command else { break }
      for task in holdings.keys where holdings[task]?.agent == command.agent { holdings[task] = nil }
      for token in reserved.keys where reserved[token]?.agent == command.agent { reserved[token] = nil }
    case .reservation(let reservation): broken += take(reservation, entry, members)
    case .task(.claimed(let claimed)):
      guard case .task(_, let epoch) = entry.command else { break }
      for one in claimed {
        if let other = holdings[one.task] {
          broken.append(("§9.3", "task \(one.task) goes to \(entry.author) while \(other.agent) holds it"))
        }
        if completed[one.task] != nil {
          broken.append(("§9.3", "task \(one.task) is given out after it was completed"))
        }
        holdings[one.task] = Holding(
          token: LeaseToken("\(one.task).\(epoch)-\(outcome.revision)") ?? .nothing, agent: entry.author,
          expiresAt: one.expiresAt)
      }
      let held = holdings.values.count { $0.agent == entry.author }
      if let capacity = members[entry.author]?.profile.capacity ?? nil, !claimed.isEmpty, held > capacity {
        broken.append(("§9.2", "\(entry.author) holds \(held) tasks, its capacity is \(capacity)"))
      }
    case .task(.created(let task, _)):
      guard case .task(.create(let specification), _) = entry.command else { break }
      deadlines[task] = specification.deadline
    case .task(.planned(let tasks)):
      guard case .task(.plan(let plan), _) = entry.command else { break }
      for (task, step) in zip(tasks, plan.steps) { deadlines[task] = step.specification.deadline }
    case .task, .state:
      let wasCompleted = entry.token.map { completed[$0.task] == $0 } ?? false
      broken += move(entry, outcome, at: time)
      if !wasCompleted, case .task(.complete(_, _, _, let messages), let epoch) = entry.command {
        broken += note(messages, entry, epoch, outcome.revision, time, members)
      }
    case .message(let message): broken += take(message, entry, members)
    default: break
    }
    if case .message(.send(let messages), let epoch) = entry.command, case .message(.sent) = outcome.result {
      broken += note(messages, entry, epoch, outcome.revision, time, members)
    }
    return broken
  }

  /// Whether the lease still holds with which a reservation ends, if there is one.
  private func hasLease(_ one: Reserved) -> Bool {
    one.request.lease.map { holdings[$0.task]?.token == $0 && holdings[$0.task]?.agent == one.agent } ?? true
  }

  /// No two agents have the same for themselves, and only its holder moves a reservation.
  private mutating func take(
    _ outcome: ReservationOutcome, _ entry: Entry, _ members: [AgentID: PlainAgent]
  ) -> [(rule: String, text: String)] {
    guard case .reservation(let command, _) = entry.command else { return [] }
    switch (outcome, command) {
    case (.reserved(let token, let expiresAt), .reserve(let request)):
      let rival = reserved.values.first { $0.agent != entry.author && PlainModel.meet($0.request, request) }
      reserved[token] = Reserved(agent: entry.author, request: request, expiresAt: expiresAt)
      return rival.map { [("§9.8", "\(entry.author) reserves what \($0.agent) has")] } ?? []
    case (.released(let token), .revoke):
      // Only a person may, who is no member.
      if members[entry.author] != nil { return [("§9.9", "\(entry.author) takes away the reservation \(token)")] }
      reserved[token] = nil
      return []
    case (.renewed(let token, _), _), (.released(let token), _):
      guard reserved[token]?.agent == entry.author else {
        return [("§9.9", "\(entry.author) moves the reservation \(token), which is over or another's")]
      }
      if case .renewed(_, let expiresAt) = outcome {
        reserved[token]?.expiresAt = expiresAt
      } else {
        reserved[token] = nil
      }
      return []
    default: return []
    }
  }

  private mutating func move(_ entry: Entry, _ outcome: Outcome, at time: Int64) -> [(rule: String, text: String)] {
    guard case .task(let command, _) = entry.command, let token = entry.token else {
      guard case .task(.moved(let task, _)) = outcome.result else { return [] }
      if case .task(.note, _) = entry.command { return [] }
      holdings[task] = nil
      // One that has passed was overruled by whoever requeues.
      if let deadline = deadlines[task], deadline <= time { deadlines[task] = nil }
      return []
    }
    if completed[token.task] == token { return [] }
    if case .write = command, reserved[token]?.agent == entry.author { return [] }
    guard let holding = holdings[token.task], holding.token == token, holding.agent == entry.author else {
      return [("§9.3", "\(entry.author)'s \(command.word) of \(token) counts, which holds nothing any more")]
    }
    switch outcome.result {
    case .task(.completed(let task, _)):
      completed[task] = token
      holdings[task] = nil
    case .task(.renewed(let task, let expiresAt)): holdings[task]?.expiresAt = expiresAt
    case .task(.moved(let task, _)): holdings[task] = nil
    default: break
    }
    return []
  }

  private mutating func take(
    _ outcome: MessageOutcome, _ entry: Entry, _ members: [AgentID: PlainAgent]
  ) -> [(rule: String, text: String)] {
    switch (outcome, entry.command) {
    case (.received(let received), _):
      var broken: [(rule: String, text: String)] = []
      for delivery in received {
        let address = Address(agent: entry.author, message: delivery.message)
        deliveries[address, default: 0] += 1
        if acknowledged.contains(address) {
          broken.append(("§9.7", "\(delivery.message) comes to \(entry.author), who has acknowledged it"))
        }
        if deliveries[address] != delivery.number || delivery.number > limits.deliveries {
          broken.append(
            ("§9.7", "\(delivery.message) is delivery \(delivery.number), it was \(deliveries[address] ?? 0) times"))
        }
      }
      return broken
    case (.acknowledged, .message(.acknowledge(let ids), _)):
      for id in ids where waiting.contains(where: { $0.agent == entry.author && $0.message == id }) {
        acknowledged.insert(Address(agent: entry.author, message: id))
      }
      waiting.removeAll { $0.agent == entry.author && ids.contains($0.message) }
      return []
    default: return []
    }
  }

  private mutating func note(
    _ messages: [OutgoingMessage], _ entry: Entry, _ epoch: Epoch, _ revision: Revision, _ time: Int64,
    _ members: [AgentID: PlainAgent]
  ) -> [(rule: String, text: String)] {
    for (index, message) in messages.enumerated() {
      let deadline = message.replyWithinMilliseconds.map { ".\(time + $0)" } ?? ""
      guard let id = MessageID("\(epoch)-\(revision).\(index)\(deadline)") else {
        return [("§9.6", "message \(index) of entry \(revision) has no id")]
      }
      switch message.recipient {
      case .agent(let agent):
        if members[agent] == nil { return [("§9.6", "\(id) goes to \(agent), who is not registered")] }
        waiting.append((agent, id))
      case .everyone: for agent in members.keys.sorted() where agent != entry.author { waiting.append((agent, id)) }
      }
    }
    return []
  }
}

extension LeaseToken {
  /// Never met: an epoch and revisions always make a token.
  fileprivate static var nothing: LeaseToken { preconditionFailure("an epoch and revisions make a token") }
}

extension Entry {
  fileprivate var token: LeaseToken? {
    if case .task(let command, _) = command { command.token } else { nil }
  }
}

extension TaskCommand {
  fileprivate var word: String {
    switch self {
    case .renew: "renewal"
    case .complete: "completion"
    case .fail: "failure"
    case .release: "release"
    default: "write"
    }
  }
}
