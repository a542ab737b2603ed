import MoaiCRDT

/// Finds tasks by number, name or plan. It is derived from the records, so checkpoints do not store it.
struct TaskIndex: Sendable {
  private(set) var byNumber: [Int: TaskID] = [:]
  private(set) var byName: [String: Set<TaskID>] = [:]
  private(set) var byPlan: [String: Set<TaskID>] = [:]
  /// The dead and the blocked tasks.
  private(set) var stalled: Set<TaskID> = []
  /// The waiting and the blocked tasks.
  private(set) var unready: Set<TaskID> = []

  mutating func add(_ id: TaskID, _ record: TaskRecord) {
    if let number = record.number { byNumber[number] = id }
    if let name = record.specification.name { byName[name, default: []].insert(id) }
    if let plan = record.specification.plan { byPlan[plan, default: []].insert(id) }
    move(id, to: record.state)
  }

  mutating func remove(_ id: TaskID, _ record: TaskRecord) {
    func remove(_ key: String?, from index: inout [String: Set<TaskID>]) {
      guard let key else { return }
      index[key]?.remove(id)
      if index[key]?.isEmpty == true { index[key] = nil }
    }
    if let number = record.number { byNumber[number] = nil }
    remove(record.specification.name, from: &byName)
    remove(record.specification.plan, from: &byPlan)
    stalled.remove(id)
    unready.remove(id)
  }

  mutating func move(_ id: TaskID, to state: TaskState) {
    if state == .dead || state == .blocked { stalled.insert(id) } else if !stalled.isEmpty { stalled.remove(id) }
    if state == .waiting || state == .blocked { unready.insert(id) } else if !unready.isEmpty { unready.remove(id) }
  }
}

/// The last task number that was given out. It is stored because the task with that number may have been removed.
struct TaskNumbers: CheckpointedTable {
  var last = 0

  static let numbers: [UInt8] = []
  static let name = "task_numbers"
  /// It has no records. The header omits it until the first number is given out.
  var recordCount: Int { last == 0 ? 0 : 1 }

  func writeHeader(into writer: inout ByteWriter) { writer.count(last) }
  mutating func readHeader(from reader: inout ByteReader) throws(DecodingFailure) {
    last = Int(try reader.revision("checkpoint.task_numbers"))
  }
  func save(into checkpoint: inout CheckpointDraft) {}
  func restore(_ changes: Void) {}
  func markAllChanged() {}
  func load(_ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading) {}
}

extension TaskTable {
  /// Numbers the tasks that the entry at `revision` added (rule §9.15).
  ///
  /// The first call also numbers the tasks that an earlier release added. A replay and a checkpoint have the same tasks
  /// at that point, so they give out the same numbers.
  mutating func numberTasks(addedAt revision: Revision) {
    let first = counter.last == 0 ? 0 : order.partitioningIndex { $0.revision >= revision }
    for id in order[first...] {
      guard let slot = tasks.index(forKey: id) else { continue }
      counter.last += 1
      tasks.values[slot].number = counter.last
      index.add(id, tasks.values[slot])
      dirty.insert(id)
    }
  }

  /// - Throws: if another task of the same plan has this task's name. Two concurrent imports of a plan rely on it.
  func requireUniqueName(of specification: TaskSpecification, except own: TaskID? = nil) throws(TaskRefusal) {
    guard let name = specification.name, let plan = specification.plan else { return }
    let others = (index.byName[name] ?? []).filter { $0 != own && tasks[$0]?.specification.plan == plan }
    if let other = others.min() { throw .duplicateName(other) }
  }
}
