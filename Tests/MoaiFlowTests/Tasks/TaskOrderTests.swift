import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite struct TaskOrderTests {
  @Test("lists and stuck tasks equal those of a scan, after any change", arguments: 1...5)
  func againstScan(seed: UInt64) async throws {
    var random = SplitMix64(seed: seed)
    let swarm = try await SwarmBench().open()
    let ann = try await swarm.join(as: "ann").tasks
    var ids = [try await ann.add(TaskSpecification(payload: 0))]
    var mostStuck = 0
    for _ in 0..<150 {
      let task = ids[random.below(ids.count)]
      let others = Array(Set((0..<random.below(3)).map { _ in ids[random.below(ids.count)] })).sorted()
      // Many of these commands do not fit the task's state, and are refused.
      switch random.below(10) {
      case 0...2:
        if let id = try? await ann.add(TaskSpecification(payload: 0, dependencies: others)) { ids.append(id) }
      case 3: _ = try? await ann.complete(try await ann.claim(task).token)
      case 4: _ = try? await ann.fail(try await ann.claim(task).token, reason: "no", retry: false)
      case 5: _ = try? await ann.cancel(task)
      case 6, 7: _ = try? await ann.requeue(task)
      case 8: _ = try? await ann.change(task) { $0.dependencies = others }
      default: if random.below(4) == 0 { _ = try await ann.prune(endedBy: .max) }
      }
      let table = await swarm.machine.core.tasks
      expectEqualToScan(table)
      mostStuck = max(mostStuck, table.order.stuckCount)
    }
    #expect(mostStuck > 1)
  }

  private func expectEqualToScan(_ table: TaskTable) {
    func isStuck(_ id: TaskID) -> Bool {
      guard let record = table[id], !record.state.isFinal else { return false }
      return record.state == .blocked || record.specification.dependencies.contains(where: isStuck)
    }
    let all = table.tasks.sorted { $0.key < $1.key }
    let stuck = all.map(\.key).filter(isStuck)
    #expect(Array(table.order.stuck) == stuck && table.order.stuckCount == stuck.count)
    for state in [nil] + TaskState.allCases.map(Optional.some) {
      let matching = all.filter { state == nil || $0.value.state == state }
      let page = table.page(in: state, after: matching.first?.key, limit: 3, at: 0)
      #expect(page.tasks.map(\.id) == matching.dropFirst().prefix(3).map(\.key))
      let newest = matching.sorted { ($0.value.revision, $0.key) > ($1.value.revision, $1.key) }
      #expect(table.recent(in: state, limit: 3, at: 0).tasks.map(\.id) == newest.prefix(3).map(\.key))
    }
  }
}
