package import MoaiCRDT

/// What may be asked about tasks (rules §9.1 to §9.4). Author: the agent that does it.
package enum TaskCommand: Sendable, Hashable {
  case create(TaskSpecification)
  /// Takes up to `count` tasks that the author can do, each under a lease of so many milliseconds.
  case claim(count: Int, leaseMilliseconds: Int64)
  /// Lets a lease begin anew.
  case renew(LeaseToken, leaseMilliseconds: Int64)
  /// Ends a task, makes writes and sends messages in the same entry: all of it or nothing.
  case complete(LeaseToken, result: StateValue?, writes: [KeyWrite], messages: [OutgoingMessage])
  /// The attempt came to nothing. `retry`: another one may be made, `afterMilliseconds` from now.
  case fail(LeaseToken, reason: UTF8String, retry: Bool, afterMilliseconds: Int64)
  /// Gives a task back that was not begun: it does not count as an attempt.
  case release(LeaseToken)
  /// Makes a task ready again that is dead or cancelled, with all its attempts.
  case requeue(TaskID)
  case cancel(TaskID)
  /// Writes state for as long as a lease is held (rule §4.5).
  case write(LeaseToken, [KeyWrite])
  /// Takes one certain task that is ready.
  case take(TaskID, leaseMilliseconds: Int64)
  /// Makes a task and takes it in the same entry, so that nobody else gets it.
  case begin(TaskSpecification, leaseMilliseconds: Int64)
  /// Makes several tasks, or none.
  case plan(TaskPlan)
  /// Lets a task that nobody holds say something else, if nothing has happened to it since a revision.
  case change(TaskID, TaskSpecification, since: Revision)
  /// Adds a note for the task's next holder.
  case note(TaskID, text: String)
  /// Takes a task from its holder and clears its assignee.
  case unassign(TaskID)
  /// Removes the completed and cancelled tasks that ended by this journal time and are no longer needed.
  case prune(endedBy: Int64)
}

extension TaskCommand {
  static let claimRange = 1...1_000
  /// Milliseconds: from what a short call takes to a day.
  package static let leaseRange: ClosedRange<Int64> = 100...86_400_000
  static let pauseRange: ClosedRange<Int64> = 0...(366 * 86_400_000)
  static let reasonBytes = 1_024

  /// The lease that it is under.
  package var token: LeaseToken? {
    switch self {
    case .renew(let token, _), .complete(let token, _, _, _), .fail(let token, _, _, _), .release(let token),
      .write(let token, _):
      token
    case .create, .claim, .requeue, .cancel, .take, .begin, .plan, .change, .note, .unassign, .prune: nil
    }
  }

  package var writes: [KeyWrite] {
    switch self {
    case .complete(_, _, let writes, _), .write(_, let writes): writes
    default: []
    }
  }

  package var messages: [OutgoingMessage] {
    if case .complete(_, _, _, let messages) = self { messages } else { [] }
  }

  /// Refuses what nobody may ask, naming the field. Writes are the planner's to check.
  func check() throws(SwarmError) {
    switch self {
    case .create(let specification): try specification.check()
    case .change(_, let specification, let revision):
      guard revision >= 0 else { throw .invalid(field: "/if_revision", "must be 0 or more, not \(revision)") }
      try specification.check()
    case .plan(let plan): try plan.check()
    case .claim(let count, let lease):
      guard TaskCommand.claimRange ~= count else {
        throw .invalid(field: "/count", "must be between 1 and \(TaskCommand.claimRange.upperBound), not \(count)")
      }
      try TaskCommand.check(lease)
    case .renew(_, let lease), .take(_, let lease): try TaskCommand.check(lease)
    case .begin(let specification, let lease):
      try specification.check()
      try TaskCommand.check(lease)
      guard specification.notBefore == nil, specification.dependencies.isEmpty, specification.approval == nil else {
        throw .invalid(
          field: "/depends_on",
          "a task that is claimed as it is added cannot have dependencies, an approval or a start time")
      }
    case .complete(_, let result, _, let messages):
      try messages.check("/messages")
      guard let result else { return }
      do { try ValueLimits().check(result) } catch { throw .invalid(field: "/result", "\(error)") }
    case .fail(_, let reason, _, let after):
      guard reason.count <= TaskCommand.reasonBytes else {
        throw .invalid(field: "/reason", "must have at most \(TaskCommand.reasonBytes) bytes, not \(reason.count)")
      }
      guard TaskCommand.pauseRange ~= after else {
        throw .invalid(field: "/after_ms", "must be between 0 and \(TaskCommand.pauseRange.upperBound), not \(after)")
      }
    case .note(_, let text):
      guard 1...TaskNote.textBytes ~= text.utf8.count else {
        throw .invalid(field: "/text", "must have 1 to \(TaskNote.textBytes) bytes, not \(text.utf8.count)")
      }
    case .release, .requeue, .cancel, .write, .unassign, .prune: return
    }
  }

  private static func check(_ lease: Int64) throws(SwarmError) {
    guard leaseRange ~= lease else {
      throw .invalid(
        field: "/lease_ms", "must be between \(leaseRange.lowerBound) and \(leaseRange.upperBound), not \(lease)")
    }
  }
}

// MARK: - Binary form

extension TaskCommand {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .create(let specification):
      writer.byte(1)
      specification.encode(into: &writer)
    case .claim(let count, let lease):
      writer.byte(2)
      writer.count(count)
      writer.signed(lease)
    case .renew(let token, let lease):
      writer.byte(3)
      writer.lease(token)
      writer.signed(lease)
    case .complete(let token, let result, let made, let messages):
      writer.byte(4)
      writer.lease(token)
      writer.bool(result != nil)
      result?.encode(into: &writer)
      writer.keyWrites(made)
      writer.messages(messages)
    case .fail(let token, let reason, let retry, let after):
      writer.byte(5)
      writer.lease(token)
      writer.string(reason.string)
      writer.bool(retry)
      writer.signed(after)
    case .release(let token):
      writer.byte(6)
      writer.lease(token)
    case .requeue(let task):
      writer.byte(7)
      writer.task(task)
    case .cancel(let task):
      writer.byte(8)
      writer.task(task)
    case .write(let token, let made):
      writer.byte(9)
      writer.lease(token)
      writer.keyWrites(made)
    case .take(let task, let lease):
      writer.byte(10)
      writer.task(task)
      writer.signed(lease)
    case .begin(let specification, let lease):
      writer.byte(11)
      specification.encode(into: &writer)
      writer.signed(lease)
    case .plan(let plan):
      writer.byte(12)
      plan.encode(into: &writer)
    case .change(let task, let specification, let since):
      writer.byte(13)
      writer.task(task)
      specification.encode(into: &writer)
      // A request is hashed before it is checked, so a negative revision must not trap.
      writer.varint(UInt64(bitPattern: since))
    case .note(let task, let text):
      writer.byte(14)
      writer.task(task)
      writer.string(text)
    case .unassign(let task):
      writer.byte(15)
      writer.task(task)
    case .prune(let time):
      writer.byte(16)
      writer.signed(time)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("task") {
    case 1: self = .create(try TaskSpecification(from: &reader))
    case 2:
      let count = Int(clamping: try reader.varint("claim.count"))
      self = .claim(count: count, leaseMilliseconds: try reader.signed("claim.lease_ms"))
    case 3:
      let token = try reader.lease("task.lease")
      self = .renew(token, leaseMilliseconds: try reader.signed("renew.lease_ms"))
    case 4:
      let token = try reader.lease("task.lease")
      let result = try reader.bool("complete.result") ? try StateValue(from: &reader) : nil
      let writes = try reader.keyWrites("task.writes")
      self = .complete(token, result: result, writes: writes, messages: try reader.messages("complete.messages"))
    case 5:
      let token = try reader.lease("task.lease")
      let reason = UTF8String(try reader.string("fail.reason", limit: TaskCommand.reasonBytes))
      let retry = try reader.bool("fail.retry")
      self = .fail(token, reason: reason, retry: retry, afterMilliseconds: try reader.signed("fail.after_ms"))
    case 6: self = .release(try reader.lease("task.lease"))
    case 7: self = .requeue(try reader.task("task.id"))
    case 8: self = .cancel(try reader.task("task.id"))
    case 9:
      let token = try reader.lease("task.lease")
      self = .write(token, try reader.keyWrites("task.writes"))
    case 10:
      let task = try reader.task("task.id")
      self = .take(task, leaseMilliseconds: try reader.signed("take.lease_ms"))
    case 11:
      let specification = try TaskSpecification(from: &reader)
      self = .begin(specification, leaseMilliseconds: try reader.signed("begin.lease_ms"))
    case 12: self = .plan(try TaskPlan(from: &reader))
    case 13:
      let task = try reader.task("task.id")
      let specification = try TaskSpecification(from: &reader)
      self = .change(task, specification, since: try reader.revision("task.since"))
    case 14:
      let task = try reader.task("task.id")
      self = .note(task, text: try reader.string("note.text", limit: TaskNote.textBytes))
    case 15: self = .unassign(try reader.task("task.id"))
    case 16: self = .prune(endedBy: try reader.signed("prune.ended_by"))
    case let tag: throw reader.failure(.malformed("\(tag) is not a task command"), "task")
    }
    do { try check() } catch { throw reader.failure(.malformed("\(error)"), "task") }
  }
}
