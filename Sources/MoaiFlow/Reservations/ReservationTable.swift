import MoaiCRDT

/// What agents have for themselves (rules §9.8, §9.9): at any revision an exclusive thing has one holder.
///
/// A reservation that ends with a lease is over as soon as that is, and is removed later. Reserving costs O(reservations), since patterns
/// are compared one by one.
struct ReservationTable: Sendable {
  /// All at once. Raising it makes reserving slower.
  static let limit = 2_000

  struct Record: Sendable, Hashable {
    let agent: AgentID
    let request: ReservationRequest
    let since: Int64
    var expiresAt: Int64?
  }

  private(set) var records: [TaskID: Record] = [:]
  /// Whether something has become free by the entry.
  var hasFreed = false
  var dirty: Set<TaskID> = []

  func token(of id: TaskID) -> LeaseToken { LeaseToken(task: id, epoch: id.epoch, revision: id.revision) }

  func reservation(_ id: TaskID) -> Reservation? {
    records[id].map {
      Reservation(token: token(of: id), agent: $0.agent, request: $0.request, since: $0.since, expiresAt: $0.expiresAt)
    }
  }

  /// Whether it still holds.
  func isLive(_ record: Record, _ tasks: TaskTable) -> Bool {
    record.request.lease.map { tasks.isHeld($0, by: record.agent) } ?? true
  }

  /// What somebody has: by a reservation, or by a task that names files.
  struct Holding {
    let token: LeaseToken
    let agent: AgentID
    let request: ReservationRequest
    let since: Int64
    let until: Int64?

    /// What stands in the way of a request; nil: nothing.
    func taken(from other: ReservationRequest) -> ReservationRefusal.Taken? {
      other.conflict(with: request).map {
        ReservationRefusal.Taken(
          what: $0.own, agent: agent, purpose: request.purpose, since: since, until: until, held: $0.theirs)
      }
    }
  }

  /// All that holds now, oldest first.
  func holdings(ofOthersThan agent: AgentID? = nil, _ tasks: TaskTable) -> [Holding] {
    var found: [Holding] = []
    for (id, record) in records where record.agent != agent && isLive(record, tasks) {
      found.append(
        Holding(
          token: token(of: id), agent: record.agent, request: record.request, since: record.since,
          until: record.expiresAt))
    }
    for id in tasks.withFiles {
      if tasks[id]?.lease?.agent != agent, let holding = tasks.holding(of: id) { found.append(holding) }
    }
    return found.sorted { $0.token.task < $1.token.task }
  }

  /// The holdings that a holder must wait for, oldest first.
  func holdings(excluding holder: ReservationHolder, _ tasks: TaskTable) -> [Holding] {
    holdings(ofOthersThan: holder.scope.isEmpty ? holder.agent : nil, tasks).filter { holder.excludes($0) }
  }

  /// The first file or name of a request that another holder has.
  func obstacle(
    to request: ReservationRequest, by agent: AgentID, _ tasks: TaskTable
  ) -> ReservationRefusal.Taken? {
    guard !records.isEmpty || !tasks.withFiles.isEmpty else { return nil }
    let holder = ReservationHolder(agent: agent, scope: request.scope)
    return holdings(excluding: holder, tasks).lazy.compactMap { $0.taken(from: request) }.first
  }

  // MARK: Commands

  mutating func reserve(
    _ request: ReservationRequest, by agent: AgentID, _ moment: TaskTable.Moment, _ tasks: TaskTable,
    _ deadlines: inout Deadlines
  ) throws(ReservationRefusal) -> ReservationOutcome {
    if let lease = request.lease, !tasks.isHeld(lease, by: agent) { throw .lost(lease) }
    if let taken = obstacle(to: request, by: agent, tasks) { throw .taken(taken.stored) }
    for (id, record) in records where !isLive(record, tasks) { remove(id, &deadlines) }
    guard records.count < ReservationTable.limit else { throw .tooMany(limit: ReservationTable.limit) }
    let id = TaskID(epoch: moment.epoch, revision: moment.revision)
    let expiresAt = request.milliseconds.map { Deadlines.after(moment.time, $0) }
    records[id] = Record(agent: agent, request: request, since: moment.time, expiresAt: expiresAt)
    dirty.insert(id)
    deadlines.set(.endReservation(id), at: expiresAt)
    return .reserved(token(of: id), expiresAt: expiresAt)
  }

  mutating func renew(
    _ token: LeaseToken, by agent: AgentID, milliseconds: Int64, _ moment: TaskTable.Moment, _ tasks: TaskTable,
    _ deadlines: inout Deadlines
  ) throws(ReservationRefusal) -> ReservationOutcome {
    guard isHeld(token, by: agent, tasks) else { throw .lost(token) }
    let expiresAt = Deadlines.after(moment.time, milliseconds)
    records[token.task]?.expiresAt = expiresAt
    dirty.insert(token.task)
    deadlines.set(.endReservation(token.task), at: expiresAt)
    return .renewed(token, expiresAt: expiresAt)
  }

  mutating func release(
    _ token: LeaseToken, by agent: AgentID, _ tasks: TaskTable, _ deadlines: inout Deadlines
  ) throws(ReservationRefusal) -> ReservationOutcome {
    guard isHeld(token, by: agent, tasks) else { throw .lost(token) }
    remove(token.task, &deadlines)
    return .released(token)
  }

  /// Whether an agent has a reservation right now.
  func isHeld(_ token: LeaseToken, by agent: AgentID, _ tasks: TaskTable) -> Bool {
    guard let record = records[token.task], token == self.token(of: token.task), record.agent == agent else {
      return false
    }
    return isLive(record, tasks)
  }

  // MARK: Ends

  /// The time of one may be over.
  mutating func expire(_ id: TaskID, at time: Int64, _ deadlines: inout Deadlines) {
    guard let end = records[id]?.expiresAt else { return }
    if end <= time { remove(id, &deadlines) } else { deadlines.set(.endReservation(id), at: end) }
  }

  /// Whether one ends unless it is renewed. O(reservations).
  var hasTimed: Bool { records.values.contains { $0.expiresAt != nil } }

  /// Nobody could renew for so long.
  mutating func prolong(by milliseconds: Int64, _ deadlines: inout Deadlines) {
    for (id, record) in records {
      guard let end = record.expiresAt.map({ Deadlines.after($0, milliseconds) }) else { continue }
      records[id]?.expiresAt = end
      dirty.insert(id)
      deadlines.set(.endReservation(id), at: end)
    }
  }

  /// An agent has failed or left.
  mutating func end(of agent: AgentID, _ deadlines: inout Deadlines) {
    for (id, record) in records where record.agent == agent { remove(id, &deadlines) }
  }

  private mutating func remove(_ id: TaskID, _ deadlines: inout Deadlines) {
    records[id] = nil
    dirty.insert(id)
    deadlines.set(.endReservation(id), at: nil)
    hasFreed = true
  }
}

// MARK: - Checkpoints

extension ReservationTable: RecordTable {
  static let number = CheckpointTable.reservations
  static let name = "reservations"

  var recordCount: Int { records.count }
  var ids: Set<TaskID> { Set(records.keys) }

  func record(_ id: TaskID) -> [UInt8]? {
    guard let record = records[id] else { return nil }
    var writer = ByteWriter()
    writer.string(record.agent.name.string)
    record.request.encode(into: &writer)
    writer.signed(record.since)
    writer.optional(record.expiresAt)
    return writer.bytes
  }

  mutating func load(
    _ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading
  ) throws(DecodingFailure) {
    let id = try TaskID(bytes: position.id)
    let agent = try reader.agent("reservation.agent")
    let request = try ReservationRequest(from: &reader)
    let since = try reader.signed("reservation.since")
    let record = Record(
      agent: agent, request: request, since: since, expiresAt: try reader.optionalSigned("reservation.expires_at"))
    guard records.updateValue(record, forKey: id) == nil else {
      throw reader.failure(.malformed("reservation \(id) appears twice"), "reservation.id")
    }
    reading.note(id.revision)
  }

  mutating func finishLoading(_ reading: inout CheckpointReading) throws(DecodingFailure) {
    for (id, record) in records { reading.deadlines.set(.endReservation(id), at: record.expiresAt) }
  }
}
