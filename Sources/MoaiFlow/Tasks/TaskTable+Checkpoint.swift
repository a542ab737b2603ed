import MoaiCRDT

extension TaskTable: RecordTable {
  static let number = CheckpointTable.tasks
  static let name = "tasks"

  var recordCount: Int { tasks.count }
  var ids: Set<TaskID> { Set(tasks.keys) }

  func record(_ id: TaskID) -> [UInt8]? {
    tasks[id]?.encoded(with: steps.requests.named(of: id).filter { $0.fingerprint == nil })
  }

  func writeHeader(into writer: inout ByteWriter) {
    writer.count(recordCount)
    // Which resumption was the last one mattered once.
    writer.varint(0)
  }

  mutating func readHeader(from reader: inout ByteReader) throws(DecodingFailure) {
    try reader.expect(recordCount, "checkpoint.tasks")
    _ = try reader.revision("checkpoint.resumed_at")
  }

  mutating func load(
    _ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading
  ) throws(DecodingFailure) {
    let task = try TaskID(bytes: position.id)
    let record = try TaskRecord(from: &reader)
    guard tasks.updateValue(record, forKey: task) == nil else {
      throw reader.failure(.malformed("task \(task) appears twice"), "tasks.id")
    }
    for question in reader.isAtEnd ? [] : try reader.oldQuestions(of: task) { steps.requests.insert(question) }
    reading.note(record.revision)
  }

  mutating func finishLoading(_ reading: inout CheckpointReading) {
    let ids = tasks.keys.sorted()
    for id in ids {
      if let record = tasks[id] { order.append(id, record.state, changedAt: record.revision) }
    }
    linkRequests()
    linkSteps(at: reading.time, &reading.deadlines)
    for id in ids {
      link(id)
      guard let record = tasks[id] else { continue }
      if !record.specification.files.isEmpty { nameFiles = true }
      tally(record.state, 1)
      index.add(id, record)
      demands.replace(nil, with: .init(record))
      expiry.add(id, record)
      switch record.state {
      case .ready: queue.insert(id, record)
      case .leased:
        guard let lease = record.lease else { continue }
        held[lease.agent, default: []].insert(id)
        if !record.specification.files.isEmpty { withFiles.insert(id) }
        reading.deadlines.set(.moveTask(id), at: lease.expiresAt)
      case .waiting, .blocked:
        if let notBefore = record.notBefore, notBefore > reading.time {
          reading.deadlines.set(.moveTask(id), at: notBefore)
        }
      case .completed, .cancelled, .dead: break
      }
      if let end = record.end {
        ends.note(TaskEnds.End(revision: end.revision, task: id), isDead: record.state == .dead)
      }
      if let deadline = record.deadline, !record.state.isFinal { reading.deadlines.set(.giveUpTask(id), at: deadline) }
    }
    ends.sort()
    updateStuck(from: Array(order.tasks(in: .blocked)))
  }
}
