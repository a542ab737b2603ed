import MoaiCRDT

/// Where a task is in its life (rule §9.1).
public enum TaskState: String, Sendable, Hashable, CaseIterable {
  /// For its time, or for tasks before it.
  case waiting
  case ready, leased, completed
  /// It is out of attempts or past its deadline; kept until somebody requeues or cancels it.
  case dead
  case cancelled
  /// A task before it died or was cancelled.
  case blocked
}

/// The answer to a command about tasks that was applied.
package enum TaskOutcome: Sendable, Hashable {
  case created(TaskID, TaskState)
  /// Empty: there was nothing that the agent can do, or it holds as much as it may.
  case claimed([ClaimedTask])
  case renewed(TaskID, expiresAt: Int64)
  /// The state that a task has now.
  case moved(TaskID, TaskState)
  /// With what the writes did that it came with.
  case completed(TaskID, [KeyResult])
  /// The tasks of a plan, in its order.
  case planned([TaskID])
  case pruned(count: Int)
}

/// A task that a claim has taken. Its token names the claim's entry.
package struct ClaimedTask: Sendable, Hashable {
  package let task: TaskID
  /// 1 for the first.
  package let attempt: Int64
  /// Milliseconds since 1970 of journal time.
  package let expiresAt: Int64

  package init(task: TaskID, attempt: Int64, expiresAt: Int64) {
    self.task = task
    self.attempt = attempt
    self.expiresAt = expiresAt
  }
}

// MARK: - Binary form

extension TaskState {
  var tag: UInt8 { UInt8(TaskState.allCases.firstIndex(of: self) ?? 0) + 1 }
}

extension ByteReader {
  mutating func taskState(_ field: String) throws(DecodingFailure) -> TaskState {
    let tag = Int(try byte(field))
    guard 1...TaskState.allCases.count ~= tag else {
      throw failure(.malformed("\(tag) is not a state of a task"), field)
    }
    return TaskState.allCases[tag - 1]
  }
}

extension TaskOutcome {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .created(let task, let state):
      writer.byte(1)
      writer.task(task)
      writer.byte(state.tag)
    case .claimed(let claimed):
      writer.byte(2)
      writer.count(claimed.count)
      for one in claimed {
        writer.task(one.task)
        writer.signed(one.attempt)
        writer.signed(one.expiresAt)
      }
    case .renewed(let task, let expiresAt):
      writer.byte(3)
      writer.task(task)
      writer.signed(expiresAt)
    case .moved(let task, let state):
      writer.byte(4)
      writer.task(task)
      writer.byte(state.tag)
    case .completed(let task, let keys):
      writer.byte(5)
      writer.task(task)
      StateOutcome(keys: keys).encode(into: &writer)
    case .planned(let tasks):
      writer.byte(6)
      writer.count(tasks.count)
      for task in tasks { writer.task(task) }
    case .pruned(let count):
      writer.byte(7)
      writer.count(count)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("outcome.task") {
    case 1:
      let task = try reader.task("outcome.task.id")
      self = .created(task, try reader.taskState("outcome.task.state"))
    case 2:
      var claimed: [ClaimedTask] = []
      let limit = TaskCommand.claimRange.upperBound
      for _ in 0..<(try reader.count("outcome.claimed", bytesPerElement: 11, limit: limit)) {
        let task = try reader.task("outcome.task.id")
        let attempt = try reader.signed("outcome.attempt")
        claimed.append(ClaimedTask(task: task, attempt: attempt, expiresAt: try reader.signed("outcome.expires")))
      }
      self = .claimed(claimed)
    case 3:
      let task = try reader.task("outcome.task.id")
      self = .renewed(task, expiresAt: try reader.signed("outcome.expires"))
    case 4:
      let task = try reader.task("outcome.task.id")
      self = .moved(task, try reader.taskState("outcome.task.state"))
    case 5:
      let task = try reader.task("outcome.task.id")
      self = .completed(task, try StateOutcome(from: &reader).keys)
    case 6:
      var tasks: [TaskID] = []
      let limit = TaskPlan.sizeRange.upperBound
      for _ in 0..<(try reader.count("outcome.planned", bytesPerElement: 9, limit: limit)) {
        tasks.append(try reader.task("outcome.task.id"))
      }
      self = .planned(tasks)
    case 7: self = .pruned(count: Int(clamping: try reader.varint("outcome.pruned")))
    case let tag: throw reader.failure(.malformed("\(tag) is not an outcome"), "outcome.task")
    }
  }
}
