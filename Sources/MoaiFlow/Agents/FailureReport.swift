import MoaiCRDT

/// Why a hub declared an agent failed.
package enum FailureCause: UInt8, Sendable, CustomStringConvertible {
  case silent = 1
  case disconnected
  case unanswered

  package var description: String {
    switch self {
    case .silent: "it stopped sending heartbeats"
    case .disconnected: "its connection closed and it did not reconnect"
    case .unanswered: "it did not respond while another agent was waiting for its work"
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    let tag = try reader.byte("agent.failure_cause")
    guard let cause = FailureCause(rawValue: tag) else {
      throw reader.failure(.malformed("\(tag) is not a cause of a failure"), "agent.failure_cause")
    }
    self = cause
  }
}

/// Why an agent failed and what that freed, for the notice that other agents receive (rule §7.9).
struct FailureReport: Sendable {
  let cause: FailureCause
  let tasks: [TaskID]
  /// The reserved files and names.
  let reservations: [String]

  /// A named agent stays registered between its sessions, so it also counts as failed after a normal end.
  var hasEndedCleanly: Bool { cause == .disconnected && tasks.isEmpty && reservations.isEmpty }

  var reason: String {
    hasEndedCleanly ? "its session has ended, and it held no task or reservation" : cause.description
  }

  /// The length of each list.
  private static let limit = 10

  /// Call it before the agent's leases are returned.
  init(of agent: AgentID, cause: FailureCause, in state: borrowing SwarmState) {
    self.cause = cause
    tasks = Array((state.tasks.held[agent] ?? []).sorted().prefix(FailureReport.limit))
    let held = state.reservations.holdings(state.tasks).filter { $0.agent == agent }.map(\.request)
    reservations = Array(held.flatMap { $0.files.map(\.description) + $0.names }.prefix(FailureReport.limit))
  }

  func encode(into writer: inout ByteWriter) {
    writer.byte(cause.rawValue)
    writer.count(tasks.count)
    for task in tasks { writer.task(task) }
    writer.count(reservations.count)
    for name in reservations { writer.string(name) }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    cause = try FailureCause(from: &reader)
    var (tasks, reservations): ([TaskID], [String]) = ([], [])
    for _ in 0..<(try reader.count("agent.freed_tasks", bytesPerElement: 9, limit: FailureReport.limit)) {
      tasks.append(try reader.task("agent.freed_task"))
    }
    for _ in 0..<(try reader.count("agent.freed_files", bytesPerElement: 2, limit: FailureReport.limit)) {
      reservations.append(try reader.string("agent.freed_file"))
    }
    (self.tasks, self.reservations) = (tasks, reservations)
  }
}
