import Foundation
import MoaiCRDT
package import MoaiFlow
import MoaiFlowWorkspace

/// Reads and writes the runner's typed records, which are keys under `runner/` in the swarm's shared state.
package struct RunnerState: Sendable {
  /// How often a write may lose a race before the run stops.
  static let raceLimit = 1_000

  let reader: StateReader
  /// With it, requests are repeated while the hub is unavailable.
  var stop: StopSignal?

  package init(_ reader: StateReader) { self.reader = reader }

  func waiting(until stop: StopSignal) -> RunnerState {
    var state = self
    state.stop = stop
    return state
  }

  /// Milliseconds since 1970.
  static var now: Int64 { Int64(Date().timeIntervalSince1970 * 1_000) }

  var tasks: TaskReader { TaskReader(connection: reader.connection) }

  func request<Value>(_ call: (CommandID?) async throws -> Value) async throws -> Value {
    guard let stop else { return try await call(nil) }
    return try await retryingHub(stop, call)
  }

  /// The revision is 0 if the key does not exist.
  func read<Record>(_ key: String, as form: JSONRecord<Record>) async throws -> (record: Record?, revision: Revision) {
    guard let reading = try await request({ _ in try await reader.read(key) }) else { return (nil, 0) }
    return (try RunnerState.decode(reading.value, of: key, as: form), reading.revision)
  }

  func list<Record>(_ prefix: String, as form: JSONRecord<Record>) async throws -> [Record] {
    var records: [Record] = []
    var after: String?
    repeat {
      let page = try await request { _ in
        try await reader.keys(prefix: prefix, after: after, limit: 500, includingValues: true)
      }
      records += try page.keys.map { try RunnerState.decode($0.value ?? .null, of: "\($0.key)", as: form) }
      after = page.next.map { "\($0)" }
    } while after != nil
    return records
  }

  private static func decode<Record>(_ json: StateValue, of key: String, as form: JSONRecord<Record>) throws -> Record {
    do { return try form.read(json: json) } catch {
      throw WorkspaceError(
        .refused,
        "the record \(key) is malformed (\(error)); correct it, or run 'moai-flow state delete \(ShellWord.quoted(key))'"
      )
    }
  }

  /// Writes all values or none. Returns false if a key has changed since its revision.
  func write(_ values: [(key: String, json: StateValue, revision: Revision)], by agent: AgentID) async throws -> Bool {
    let writes = try values.map {
      WriteRequest(try StateKey($0.key), .value($0.json), ifRevision: .revision($0.revision), type: .register)
    }
    do { _ = try await request { try await writer(agent).perform(writes, id: $0) } } catch SwarmError.refused(
      .state(.conditionFailed))
    {
      return false
    }
    return true
  }

  /// `change` is called again if another runner writes the record at the same time.
  @discardableResult
  func update<Record: Equatable>(
    _ key: String, as form: JSONRecord<Record>, initial: Record, by agent: AgentID, _ change: (inout Record) -> Void
  ) async throws -> Record {
    for _ in 0..<RunnerState.raceLimit {
      let old = try await read(key, as: form)
      var record = old.record ?? initial
      change(&record)
      guard record != old.record ?? initial else { return record }
      if try await write([(key, form.json(of: record), old.revision)], by: agent) { return record }
    }
    throw WorkspaceError(.refused, "cannot update \(key), because another agent keeps changing it")
  }

  /// Deletes a record that is no longer needed. A failure only leaves it behind.
  func discard(_ key: String, by agent: AgentID) async {
    guard let reading = try? await reader.read(key) else { return }
    _ = try? await writer(agent).delete(key, ifRevision: reading.revision)
  }

  private func writer(_ agent: AgentID) -> StateSynchronizer {
    StateSynchronizer(connection: reader.connection, coordinator: reader.coordinator, agent: agent)
  }

  func task(_ id: TaskID) async throws -> TaskStatus? { try await request { _ in try await tasks.status(of: id) } }

  package func allTasks(in state: TaskState? = nil) async throws -> [TaskStatus] {
    var all: [TaskStatus] = []
    var next: TaskID?
    repeat {
      let page = try await request { _ in try await tasks.list(in: state, after: next, limit: 500) }
      all += page.tasks
      next = page.next
    } while next != nil
    return all
  }

  func allQuestions(open: Bool? = nil) async throws -> [QuestionStatus] {
    var all: [QuestionStatus] = []
    var next: QuestionID?
    repeat {
      let page = try await request { _ in
        try await QuestionReader(connection: reader.connection).list(open: open, after: next, limit: 500)
      }
      all += page.questions
      next = page.next
    } while next != nil
    return all
  }
}
