import MoaiFlow

/// Decides which tasks a new run answers for, and which earlier run it continues.
struct RunScope {
  /// The unfinished tasks that must be completed for the run to succeed.
  private(set) var tasks: [TaskID]
  /// The run whose spending counts for the new run too.
  let continued: RunRecord?

  /// - Parameters:
  ///   - planned: the tasks in the plan file. Nil without one.
  ///   - earlier: the runs on the same target, newest first.
  init(planned: Set<TaskID>?, among all: [TaskStatus], earlier: [RunRecord]) {
    let unfinished = all.filter { !$0.record.state.isSettled }
    let stuck = RunScope.stuck(among: unfinished)
    let live = unfinished.filter { !stuck.contains($0.id) }
    var own = unfinished.filter { planned?.contains($0.id) == true }
    if planned == nil { own = live.isEmpty ? unfinished : live } else if own.isEmpty, planned != [] { own = live }
    let ids = Set(own.map(\.id))
    continued = earlier.first { run in
      // A runner without a plan takes the tasks of all others.
      run.tasks.contains(where: ids.contains) || run.phase == .running && (planned == nil || run.plan == nil)
    }
    tasks = own.map(\.id)
    guard planned == nil else { return }
    let plans = Set(own.compactMap(\.specification.plan))
    let inherited = ids.union(continued?.tasks ?? [])
    tasks = unfinished.filter { inherited.contains($0.id) || $0.specification.plan.map(plans.contains) == true }.map(
      \.id)
  }

  /// The tasks that have failed, or wait for a failed task.
  private static func stuck(among tasks: [TaskStatus]) -> Set<TaskID> {
    var followers: [TaskID: [TaskID]] = [:]
    for task in tasks {
      for dependency in task.specification.dependencies { followers[dependency, default: []].append(task.id) }
    }
    var pending = tasks.filter { $0.record.state == .dead || $0.record.state == .blocked }.map(\.id)
    var stuck: Set<TaskID> = []
    while let id = pending.popLast() { if stuck.insert(id).inserted { pending += followers[id] ?? [] } }
    return stuck
  }
}
