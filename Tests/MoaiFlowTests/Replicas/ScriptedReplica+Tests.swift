import MoaiCRDT
import MoaiFlowTesting

@testable import MoaiFlow

extension ScriptedReplica {
  /// The time at which a ``SwarmBench`` begins.
  static let start: Int64 = 1_700_000_000_000

  init(_ agent: String, id: UInt64 = 0xA) throws { self.init(try AgentID(agent), id: ReplicaID(id)) }

  mutating func write(_ key: String, _ operations: StateOperation..., at time: Int64 = start) throws {
    write([KeyWrite(key: try StateKey(key), content: .operations(operations))], at: timestamp(at: time))
  }

  mutating func delete(_ key: String, at time: Int64 = start) throws {
    write([KeyWrite(key: try StateKey(key), content: .delete)], at: timestamp(at: time))
  }

  private func timestamp(at time: Int64) -> Timestamp {
    var clock = HybridLogicalClock(last: deltas.last?.timestamp ?? Timestamp(milliseconds: 0))
    return clock.tick(now: time)
  }

  @discardableResult
  func upload(to connection: any SwarmConnection) async throws -> ReplicaUpload.Report {
    try await ReplicaUpload.send(try ReplicaFolder(records), to: connection)
  }
}

extension Swarm {
  /// All keys with their values.
  func values() async throws -> [StateKey: StateValue] {
    var values: [StateKey: StateValue] = [:]
    var after: String?
    repeat {
      let page = try await state.keys(after: after, limit: 1_000, includingValues: true)
      for key in page.keys { values[key.key] = key.value }
      after = page.next?.name.string
    } while after != nil
    return values
  }
}
