import MoaiCRDT

/// The mailboxes of a swarm (rules §9.6, §9.7).
///
/// What falls due in a mailbox, does so when somebody uses it: a hidden message costs nothing while it is hidden. Sending costs
/// O(recipients), receiving and acknowledging O(log n) in the messages of the mailbox for each message.
struct MailTable: Sendable {
  /// Bytes of the messages that wait for one agent at most.
  static let mailboxBytes = 64 << 20
  /// Bytes of the messages that one receive takes, beyond its first. Raising it makes answers larger.
  static let receiveBytes = 8 << 20

  /// One message in one mailbox, for checkpoints.
  struct Address: Hashable, Sendable, Comparable {
    let agent: AgentID
    let message: MessageID

    static func < (left: Self, right: Self) -> Bool {
      left.agent == right.agent ? left.message < right.message : left.agent < right.agent
    }
  }

  struct Dirty: Sendable {
    var letters: Set<MessageID> = []
    var places: Set<Address> = []
  }

  private let limits: TableLimits
  private(set) var letters: [MessageID: Letter] = [:]
  private(set) var boxes: [AgentID: Inbox] = [:]
  /// Agents that have left, and whose mailboxes are not empty, in the order in which they left.
  private(set) var departed: [AgentID] = []

  /// What the entry brought to whom.
  var arrivals: [Arrival] = []

  struct Arrival: Sendable {
    let message: MessageID
    let recipients: [AgentID]
  }

  private var dirty = Dirty()
  /// Of the letter to all that was loaded last: the next one has often the same, which is then kept once.
  private var lastRoute: MessageRoute?

  init(_ limits: TableLimits) {
    self.limits = limits
  }

  /// How many places there are.
  var placeCount: Int { boxes.values.reduce(0) { $0 + $1.count } }

  // MARK: Sending

  /// Who gets which message, if all of them may be sent.
  struct Plan {
    fileprivate var recipients: [[AgentID]] = []
    fileprivate var routes: [MessageRoute?] = []
    /// For each message, the recipients that may be waiting for it as a reply. Nil means all recipients.
    var requesters: [Set<AgentID>]?

    func recipients(of index: Int) -> [AgentID] { recipients[index] }
  }

  /// - Parameters:
  ///   - links: where one of them is routed.
  ///   - skippingFailedIfFull: whether a broadcast leaves out a failed agent that has used its share of
  ///     ``TableLimits/failedAgentsMail``.
  /// - Throws: if one of the recipients is unknown, cannot be reached, or has no room.
  mutating func plan(
    _ messages: [OutgoingMessage], by sender: AgentID, to roster: AgentTable, along links: Topology?, at time: Int64,
    skippingFailedIfFull: Bool
  ) throws(MessageRefusal) -> Plan {
    var plan = Plan()
    var added: [AgentID: (count: Int, bytes: Int)] = [:]
    for message in messages {
      let links = message.isRouted ? links : nil
      if let links, !links.contains(sender) { throw .unreachable(sender) }
      var recipients: [AgentID]
      var route = links.map { MessageRoute.links($0) }
      switch message.recipient {
      case .agent(let agent):
        guard roster[agent] != nil else { throw .unknownRecipient(agent) }
        if let links {
          guard let path = links.path(from: sender, to: agent) else { throw .unreachable(agent) }
          route = .path(path)
        }
        recipients = [agent]
      case .everyone: recipients = (links?.members ?? roster.registered).filter { $0 != sender }
      }
      let weight = message.body.encodedSize + 64
      if skippingFailedIfFull, message.recipient == .everyone, roster.failed > 0 {
        let share = min(limits.mailbox, max(1, limits.failedAgentsMail / roster.failed))
        recipients.removeAll { agent in
          let before = added[agent] ?? (0, 0)
          return roster[agent]?.failure != nil
            && !hasRoom(agent, for: (before.count + 1, before.bytes + weight), limit: share, at: time)
        }
      }
      for agent in recipients {
        let before = added[agent] ?? (0, 0)
        added[agent] = (before.count + 1, before.bytes + weight)
      }
      plan.recipients.append(recipients)
      plan.routes.append(route)
    }
    for agent in added.keys.sorted() {
      guard let new = added[agent] else { continue }
      guard hasRoom(agent, for: new, limit: limits.mailbox, at: time) else { throw .mailboxFull(agent) }
    }
    return plan
  }

  private mutating func hasRoom(_ agent: AgentID, for new: (count: Int, bytes: Int), limit: Int, at time: Int64) -> Bool
  {
    settle(agent, at: time)
    let box = boxes[agent]
    return (box?.openCount ?? 0) + new.count <= limit
      && (box?.openBytes ?? 0) + new.bytes <= MailTable.mailboxBytes
  }

  mutating func send(
    _ messages: [OutgoingMessage], _ plan: Plan, by sender: AgentID, epoch: Epoch, revision: Revision, time: Int64
  ) -> MessageOutcome {
    var ids: [MessageID] = []
    var count = 0
    for (index, message) in messages.enumerated() {
      let recipients = plan.recipients[index]
      let id = MessageID(
        epoch: epoch, revision: revision, index: index,
        replyBy: message.replyWithinMilliseconds.map { Deadlines.after(time, $0) })
      ids.append(id)
      guard !recipients.isEmpty else { continue }
      let letter = Letter(
        sender: sender, body: message.body, sentAt: time, replyTo: message.replyTo, route: plan.routes[index],
        copies: recipients.count)
      letters[id] = letter
      dirty.letters.insert(id)
      // A reply is reserved for the requester's waiting call until the request expires.
      let awaited = message.replyTo?.replyBy.map {
        min($0, Deadlines.after(time, OutgoingMessage.replyRange.upperBound))
      }
      for agent in recipients {
        let isRequester = plan.requesters?[index].contains(agent) ?? true
        let place = MailPlace(hiddenUntil: awaited.flatMap { isRequester && $0 > time ? $0 : nil })
        boxes[agent, default: Inbox(limits)].insert(id, place, replyTo: message.replyTo, weight: letter.weight)
        dirty.places.insert(Address(agent: agent, message: id))
      }
      count += recipients.count
      arrivals.append(Arrival(message: id, recipients: recipients))
    }
    return .sent(ids, recipients: count)
  }

  // MARK: Receiving

  mutating func receive(
    _ limit: Int, for agent: AgentID, visibility: Int64, replyTo: MessageID?, at time: Int64
  ) -> MessageOutcome {
    settle(agent, at: time)
    var deliveries: [Delivery] = []
    var bytes = 0
    while deliveries.count < limit, let id = boxes[agent]?.first(replyTo: replyTo) {
      let weight = letters[id]?.weight ?? 0
      if !deliveries.isEmpty, bytes + weight > MailTable.receiveBytes { break }
      bytes += weight
      let hiddenUntil = Deadlines.after(time, visibility)
      let number = boxes[agent]?.deliver(id, hiddenUntil: hiddenUntil) ?? 0
      dirty.places.insert(Address(agent: agent, message: id))
      deliveries.append(Delivery(message: id, number: number, hiddenUntil: hiddenUntil))
    }
    return .received(deliveries)
  }

  mutating func acknowledge(_ ids: [MessageID], for agent: AgentID) -> MessageOutcome {
    var count = 0
    for id in ids where remove(id, from: agent) { count += 1 }
    return .acknowledged(count)
  }

  /// Makes visible again what was hidden until now, and counts as dead what was delivered too often.
  private mutating func settle(_ agent: AgentID, at time: Int64) {
    while let (id, isDead) = boxes[agent]?.lapse(at: time) {
      dirty.places.insert(Address(agent: agent, message: id))
      if isDead, let letter = letters[id] { boxes[agent]?.letGo(id, replyTo: letter.replyTo, weight: letter.weight) }
    }
    while let id = boxes[agent]?.surplus(beyond: limits.deadMessages) { _ = remove(id, from: agent) }
  }

  private mutating func remove(_ id: MessageID, from agent: AgentID) -> Bool {
    guard let letter = letters[id],
      boxes[agent]?.remove(id, replyTo: letter.replyTo, weight: letter.weight) == true
    else { return false }
    dirty.places.insert(Address(agent: agent, message: id))
    letters[id]?.copies -= 1
    if letter.copies == 1 {
      letters[id] = nil
      dirty.letters.insert(id)
    }
    if boxes[agent]?.count == 0 {
      boxes[agent] = nil
      departed.removeAll { $0 == agent }
    }
    return true
  }

  /// When there is something to receive: an instant that has passed if there is now; nil: nothing is there.
  mutating func nextVisible(for agent: AgentID, replyTo: MessageID?) -> Int64? {
    boxes[agent]?.nextVisible(replyTo: replyTo)
  }

  // MARK: Agents

  mutating func note(_ event: AgentEvent?) {
    guard let event else { return }
    switch event.kind {
    case .registered: departed.removeAll { $0 == event.agent }
    case .unregistered: depart(event.agent)
    case .failed, .recovered: break
    }
  }

  private mutating func depart(_ agent: AgentID) {
    guard boxes[agent] != nil else { return }
    departed.append(agent)
    if departed.count > limits.departedMailboxes { discardMailbox(of: departed.removeFirst()) }
  }

  mutating func discardMailbox(of agent: AgentID) {
    for id in boxes[agent]?.order ?? [] { _ = remove(id, from: agent) }
  }

  // MARK: Looking

  /// A message as it lies in a mailbox.
  func message(_ id: MessageID, for agent: AgentID) -> Message? {
    guard let letter = letters[id], let place = boxes[agent]?.places[id] else { return nil }
    return Message(
      id: id, sender: letter.sender, body: letter.body, sentAt: letter.sentAt, replyTo: letter.replyTo,
      delivery: place.deliveries, hiddenUntil: place.hiddenUntil,
      path: letter.route?.path(from: letter.sender, to: agent))
  }
}

// MARK: - Checkpoints

extension MailTable: CheckpointedTable {
  static let numbers = [CheckpointTable.letters, CheckpointTable.mail]
  static let name = "letters"

  var recordCount: Int { letters.count }

  func writeHeader(into writer: inout ByteWriter) {
    writer.count(recordCount)
    writer.count(placeCount)
  }

  mutating func readHeader(from reader: inout ByteReader) throws(DecodingFailure) {
    try reader.expect(recordCount, "checkpoint.letters")
    try reader.expect(placeCount, "checkpoint.mail")
  }

  mutating func save(into checkpoint: inout CheckpointDraft) -> Dirty {
    defer { dirty = Dirty() }
    checkpoint.put(CheckpointTable.letters, changed: dirty.letters) { letters[$0]?.encoded() }
    checkpoint.put(CheckpointTable.mail, changed: dirty.places) { boxes[$0.agent]?.places[$0.message]?.encoded() }
    return dirty
  }

  mutating func restore(_ old: Dirty) {
    dirty.letters.formUnion(old.letters)
    dirty.places.formUnion(old.places)
  }

  mutating func markAllChanged() {
    dirty.letters = Set(letters.keys)
    dirty.places = Set(boxes.flatMap { agent, box in box.places.keys.map { Address(agent: agent, message: $0) } })
  }

  /// All letters come before the places.
  mutating func load(
    _ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading
  ) throws(DecodingFailure) {
    if position.table == CheckpointTable.letters {
      let id = try MessageID(bytes: position.id)
      var letter = try Letter(from: &reader)
      if case .links? = letter.route {
        if letter.route == lastRoute { letter.route = lastRoute }
        lastRoute = letter.route
      }
      guard letters.updateValue(letter, forKey: id) == nil else {
        throw reader.failure(.malformed("message \(id) appears twice"), "letters.id")
      }
      reading.note(id.revision)
    } else {
      let address = try Address(bytes: position.id)
      let place = try MailPlace(from: &reader)
      guard let letter = letters[address.message], boxes[address.agent]?.places[address.message] == nil else {
        throw reader.failure(.malformed("message \(address.message) appears twice, or says nothing"), "mail.id")
      }
      boxes[address.agent, default: Inbox(limits)].insert(
        address.message, place, replyTo: letter.replyTo, weight: letter.weight)
      letters[address.message]?.copies += 1
    }
  }

  mutating func finishLoading(_ reading: inout CheckpointReading) throws(DecodingFailure) {
    lastRoute = nil
    let roster = reading.roster
    var left: [(revision: Revision, agent: AgentID)] = []
    for agent in boxes.keys where roster[agent] == nil {
      left.append((roster.rows.slot(of: agent).map { roster.rows[$0].revision } ?? 0, agent))
    }
    departed = left.sorted { ($0.revision, $0.agent) < ($1.revision, $1.agent) }.map(\.agent)
    guard letters.values.allSatisfy({ $0.copies > 0 }) else {
      throw DecodingFailure(.malformed("a message must be in a mailbox"), field: "checkpoint.letters", offset: 0)
    }
  }
}
