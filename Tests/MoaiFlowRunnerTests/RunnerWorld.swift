import MoaiFlowRunner
import MoaiFlowTesting

/// Three runners, a hub and a git repository as plain values. One seed decides the agents' results and all faults.
///
/// Each step performs one state of one runner's machine. Between steps, a runner can crash or stall until its lease and
/// its locks have expired, and the user can squash-merge the target.
struct RunnerWorld {
  enum Bug: CaseIterable {
    case noFence, noTrailerLookup, checkOnWrongCommit, resetBeforeSave, noSquashLookup, noDependencyLookup
    case submissionNotStored, noRerun, lockKept, noPriority, blockedIgnored, noTaskCheck
  }

  enum Faults {
    case random
    /// The only fault is a crash after this step.
    case crash(afterStep: Int)
  }

  struct Violation: Error {
    let rule: String
  }

  /// The result of one turn of an agent.
  struct Edit: Hashable {
    let id: Int
    let task: Int
    /// A commit passes the check if its edits have no more than one flaw in total.
    var flaws = 0
    var isProtected = false
    /// A stub passes the project's check, but not its task's own.
    var isStub = false
    var isDisowned = false

    /// The edit replaces this file's only line. It conflicts with edits of the file that landed after its base.
    var file: String { task == 1 ? "b" : "a" }
  }

  struct Commit {
    var parent: ObjectID?
    var edits: [Edit]
    /// The task in the commit's trailer.
    var task: Int?

    var passes: Bool { edits.reduce(0) { $0 + $1.flaws } <= 1 }
  }

  enum TaskState: Equatable {
    case ready
    case leased(token: Int)
    case landed, unchanged, dead
  }

  struct Runner {
    var work: WorkMachine?
    var landing: LandingMachine?
    var task = 0
    var token = 0
    /// The position of the task's submissions. The last runner is on another machine, which has its own.
    var store = 0
    var stalledUntil = 0
    /// Whether the attempt believes that it holds the lock.
    var hasLocked = false
    /// The agent's folder, which survives a crash.
    var base = "root"
    var edit: Edit?
  }

  /// This task depends on task 0.
  static let dependentTask = 4
  /// This task has its own check.
  static let checkedTask = 2
  private static let faultySteps = 250
  private static let stepLimit = 3_000

  let bug: Bug?
  let speculates: Bool
  let needsReview: Bool
  var random: SplitMix64
  var commits = ["root": Commit(edits: [])]
  var main = "root"
  var tip = "root"
  var fence = ""
  /// The commit of `main` in which the search found each squashed task.
  var squashed: [Int: ObjectID] = [:]
  /// The tasks whose commits the user has discarded by deleting the target.
  var discarded: Set<Int> = []
  /// The token of the attempt that holds the landing lock, or has the next turn for a file.
  var lock: Int?
  var priorities: [String: Int] = [:]
  var tasks = [TaskState](repeating: .ready, count: 5)
  /// By ``Runner/store``, and then by token.
  var submissions = [[Int: Submission]](repeating: [:], count: 10)
  var runners = [Runner(), Runner(), Runner()]
  var checked: Set<ObjectID> = []
  var approved: Set<Edit> = []
  var reviewed: Set<Edit> = []
  var reviewedWithoutChange: Set<Int> = []
  var saved: Set<Edit> = []
  /// The stores whose work was handed in, and not rejected.
  var finished: Set<Int> = []
  var flakeCount = 0
  private(set) var step = 0
  /// The names of the states after which a runner crashed.
  private(set) var crashPoints: Set<String> = []
  private let faults: Faults
  private var lastID = 0

  init(seed: UInt64, faults: Faults = .random, bug: Bug? = nil) {
    random = SplitMix64(seed: seed)
    self.faults = faults
    self.bug = bug
    speculates = seed % 2 == 1
    needsReview = seed % 3 == 2
  }

  /// Afterwards, agents and infrastructure behave, so that every task must end.
  var isFaulty: Bool { step < RunnerWorld.faultySteps }

  var hasRandomFaults: Bool { if case .random = faults { isFaulty } else { false } }

  mutating func chance(_ percent: Int) -> Bool { random.below(100) < percent }

  mutating func newID() -> Int {
    lastID += 1
    return lastID
  }

  func holdsLease(_ runner: Runner) -> Bool { tasks[runner.task] == .leased(token: runner.token) }

  func require(_ condition: Bool, _ rule: String) throws(Violation) { if !condition { throw Violation(rule: rule) } }

  mutating func run() throws(Violation) {
    while runners.contains(where: { $0.work != nil }) || claimable != nil {
      step += 1
      try require(step < RunnerWorld.stepLimit, "every run ends")
      if hasRandomFaults, tip != main, chance(2) { try squashMerge() }
      let index = random.below(runners.count)
      guard runners[index].stalledUntil <= step else { continue }
      if let state = runners[index].landing?.state {
        guard try advanceLanding(from: state, by: index) else { continue }
        // A stall between the lease check and the push is the most dangerous one.
        let stalls = if case .verifying = state { 30 } else { 2 }
        injectFault(after: state, into: index, stalls: stalls)
      } else if let state = runners[index].work?.state {
        try advanceWork(from: state, by: index)
        injectFault(after: state, into: index, stalls: 2)
      } else if let task = claimable {
        claim(task, by: index)
      }
    }
    let isLeased = tasks.contains { if case .leased = $0 { true } else { false } }
    try require(!isLeased && lock == nil && priorities.isEmpty, "an attempt that ends releases its task and its locks")
  }

  private var claimable: Int? {
    tasks.firstIndex(of: .ready).flatMap {
      $0 != RunnerWorld.dependentTask || tasks[0] == .landed || tasks[0] == .unchanged ? $0 : nil
    }
  }

  private mutating func claim(_ task: Int, by index: Int) {
    let token = newID()
    tasks[task] = .leased(token: token)
    runners[index].task = task
    runners[index].token = token
    runners[index].store = task + (index == runners.count - 1 ? tasks.count : 0)
    runners[index].work = WorkMachine(rounds: 2, timeout: .seconds(60))
    runners[index].hasLocked = false
  }

  private mutating func injectFault(after state: some Sendable, into index: Int, stalls: Int) {
    let isChosen = if case .crash(let chosen) = faults { chosen == step } else { false }
    if isChosen || hasRandomFaults && chance(2) {
      crashPoints.insert(Mirror(reflecting: state).children.first?.label ?? "\(state)")
      expire(index)
      runners[index].work = nil
      runners[index].landing = nil
    } else if hasRandomFaults, chance(stalls) {
      expire(index)
      runners[index].stalledUntil = step + random.below(80)
    }
  }

  private mutating func expire(_ index: Int) {
    let runner = runners[index]
    if lock == runner.token { lock = nil }
    releasePriorities(of: runner)
    if holdsLease(runner) { tasks[runner.task] = .ready }
  }

  mutating func releasePriorities(of runner: Runner) { priorities = priorities.filter { $0.value != runner.token } }

  /// Call this whenever the target or a task has changed.
  func verify() throws(Violation) {
    let landed = edits(of: tip)
    for (task, state) in tasks.enumerated() {
      let count = landed.count { $0.task == task }
      try require(count <= 1, "a task lands at most once")
      try require(state != .unchanged || count == 0, "a completed task's result is its commit")
      try require(state != .landed || count == 1 || discarded.contains(task), "landed work stays on the target")
      try require(
        state != .unchanged || !needsReview || reviewedWithoutChange.contains(task), "every result was reviewed")
    }
    try require(tasks[RunnerWorld.checkedTask] != .unchanged, "a task passes its own check")
    for edit in landed {
      try require(!edit.isStub, "a task passes its own check")
      try require(!edit.isDisowned, "blocked work does not land")
      try require(!edit.isProtected || approved.contains(edit), "a protected change needs approval")
      try require(!needsReview || reviewed.contains(edit), "every result was reviewed")
    }
  }
}
