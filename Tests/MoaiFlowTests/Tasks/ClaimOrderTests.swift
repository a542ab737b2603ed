import MoaiCRDT
import Testing

@testable import MoaiFlow

@Suite struct ClaimOrderTests {
  private var harness = CoreHarness()

  @discardableResult
  private mutating func add(_ payload: StateValue, _ priority: TaskPriority, after delay: Int64 = 0) -> TaskID {
    harness.now += delay
    harness.apply(
      .task(.create(TaskSpecification(payload: payload, priority: priority)), harness.core.epoch), by: "boss")
    return TaskID(epoch: harness.core.epoch, revision: harness.core.revision)
  }

  private mutating func addMixedTasks() {
    add("old background", .background)
    add("medium", .medium)
    add("critical", .critical, after: 1_000)
    add("late critical", .critical, after: 300_000)
  }

  /// Claims all tasks one by one, and checks that a replay agrees.
  private mutating func claimAll(rules: EntryRules = .current) -> [StateValue] {
    var claimed: [StateValue] = []
    for _ in harness.core.tasks.tasks {
      harness.apply(.task(.claim(count: 1, leaseMilliseconds: 60_000), harness.core.epoch), by: "ann", rules: rules)
      let revision = harness.core.revision
      claimed += harness.core.tasks.tasks.values.filter { $0.lease?.revision == revision }.map(\.specification.payload)
    }
    #expect(harness.replayed().fingerprint == harness.core.fingerprint)
    return claimed
  }

  @Test("§9.2 a higher priority comes first, however long other tasks have waited")
  mutating func priorityWins() {
    addMixedTasks()
    #expect(claimAll() == ["critical", "late critical", "medium", "old background"])
  }

  @Test("§9.2 with the aging setting, a task that has waited long enough comes first")
  mutating func aging() {
    addMixedTasks()
    var limits = SwarmLimits()
    limits.taskAgingMilliseconds = 100_000
    harness.apply(.settings(.replace(SwarmSettings(limits: limits))), by: "operator")
    #expect(claimAll() == ["critical", "medium", "late critical", "old background"])
  }

  @Test("§9.2 a claim without the rule for aging ages tasks by one level a minute")
  mutating func claimsWithoutRule() {
    addMixedTasks()
    #expect(claimAll(rules: []) == ["critical", "medium", "old background", "late critical"])
  }

  @Test(
    "§9.14 an edited task keeps its place, if the entry has that rule",
    arguments: [[], EntryRules.current])
  mutating func editing(rules: EntryRules) {
    let first = add("first", .medium)
    add("second", .medium, after: 1_000)
    harness.now += 1_000
    let edit = TaskCommand.change(first, TaskSpecification(payload: "edited"), since: first.revision)
    harness.apply(.task(edit, harness.core.epoch), by: "boss", rules: rules)
    #expect(claimAll() == (rules.isEmpty ? ["second", "edited"] : ["edited", "second"]))
  }
}
