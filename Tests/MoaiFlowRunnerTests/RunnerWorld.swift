import MoaiFlowRunner
import MoaiFlowTesting

/// Two runners, a hub and a git repository as plain values. One seed decides the agents' results and all faults.
///
/// Each step performs one effect of one runner. Between steps, a runner can crash or stall until its lease and its lock
/// have expired.
struct RunnerWorld {
  enum Bug: CaseIterable {
    case noFence, noTrailerLookup, checkOnWrongCommit, resetBeforeSave
  }

  enum Faults {
    case random
    /// The only fault is a crash after this step.
    case crash(afterStep: Int)
  }

  struct Violation: Error {
    let rule: String
  }

  /// The result of one run of an agent.
  struct Edit: Hashable {
    let id: Int
    let task: Int
    /// The edit conflicts with edits of this file that landed after its base.
    let file: Int
    /// A commit passes the check if its edits have no more than one flaw in total.
    let flaws: Int
    let isProtected: Bool
  }

  struct Commit {
    var parent: ObjectID?
    var edits: [Edit]
    /// The task in the commit's trailer.
    var task: Int?

    var passes: Bool { edits.map(\.flaws).reduce(0, +) <= 1 }
  }

  enum TaskState: Equatable {
    case ready
    case leased(token: Int)
    case completed(commit: ObjectID?)
    case dead
  }

  struct Runner {
    var machine: AttemptMachine?
    var task = 0
    var token = 0
    var stalledUntil = 0
    /// Whether the attempt believes that it holds the lock.
    var hasLocked = false
    /// The agent's folder, which survives a crash.
    var base = "root"
    var edit: Edit?
  }

  private static let faultySteps = 150
  private static let stepLimit = 2_000

  let bug: Bug?
  let speculates: Bool
  let needsReview: Bool
  var random: SplitMix64
  var commits = ["root": Commit(edits: [])]
  var tip = "root"
  var fence = ""
  /// The token of the attempt that holds the landing lock.
  var lock: Int?
  var tasks = [TaskState](repeating: .ready, count: 4)
  var runners = [Runner(), Runner()]
  var checked: Set<ObjectID> = []
  var approved: Set<Edit> = []
  var reviewed: Set<Edit> = []
  var saved: Set<Edit> = []
  private(set) var step = 0
  /// The names of the effects after which a runner crashed.
  private(set) var crashPoints: Set<String> = []
  private let faults: Faults
  private var lastID = 0

  init(seed: UInt64, faults: Faults = .random, bug: Bug? = nil) {
    (random, self.faults, self.bug) = (SplitMix64(seed: seed), faults, bug)
    (speculates, needsReview) = (seed % 2 == 1, seed % 3 == 2)
  }

  /// Afterwards, agents and infrastructure behave, so that every task must end.
  var isFaulty: Bool { step < RunnerWorld.faultySteps }

  var hasRandomFaults: Bool { if case .random = faults { isFaulty } else { false } }

  mutating func chance(_ percent: Int) -> Bool { random.below(100) < percent }

  mutating func newID() -> Int {
    lastID += 1
    return lastID
  }

  var history: [ObjectID] { Array(sequence(first: tip) { [commits] in commits[$0]?.parent }) }

  mutating func run() throws(Violation) {
    while runners.contains(where: { $0.machine != nil }) || tasks.contains(.ready) {
      step += 1
      guard step < RunnerWorld.stepLimit else { throw Violation(rule: "every run ends") }
      let index = random.below(runners.count)
      guard runners[index].stalledUntil <= step else { continue }
      guard let effect = runners[index].machine?.effect else {
        claim(index)
        continue
      }
      guard let event = try perform(effect, by: index) else { continue }
      runners[index].machine?.handle(event)
      if runners[index].machine?.effect == nil { runners[index].machine = nil }
      try verify()
      injectFault(after: effect, into: index)
    }
    guard tasks.allSatisfy({ if case .leased = $0 { false } else { true } }), lock == nil else {
      throw Violation(rule: "an attempt that ends releases its task and its lock")
    }
  }

  private mutating func claim(_ index: Int) {
    guard let task = tasks.firstIndex(of: .ready) else { return }
    let token = newID()
    tasks[task] = .leased(token: token)
    (runners[index].task, runners[index].token) = (task, token)
    runners[index].machine = AttemptMachine(
      rounds: 2, timeout: .seconds(60), needsReview: needsReview, speculates: speculates)
    runners[index].hasLocked = false
  }

  private mutating func injectFault(after effect: AttemptEffect, into index: Int) {
    let isChosen = if case .crash(let chosen) = faults { chosen == step } else { false }
    if isChosen || hasRandomFaults && chance(3) {
      crashPoints.insert(String("\(effect)".prefix { $0 != "(" }))
      expire(index)
      runners[index].machine = nil
    } else if hasRandomFaults, chance(effect == .verifyLease ? 30 : 3) {
      // A stall between the lease check and the push is the most dangerous one.
      expire(index)
      runners[index].stalledUntil = step + random.below(80)
    }
  }

  private mutating func expire(_ index: Int) {
    let runner = runners[index]
    if lock == runner.token { lock = nil }
    if tasks[runner.task] == .leased(token: runner.token) { tasks[runner.task] = .ready }
  }

  private func verify() throws(Violation) {
    let history = history
    for (task, state) in tasks.enumerated() {
      let landed = history.filter { commits[$0]?.task == task }
      guard landed.count <= 1 else { throw Violation(rule: "a task lands at most once") }
      if case .completed(let commit) = state, commit != landed.first {
        throw Violation(rule: "a completed task's result is its commit")
      }
    }
    for id in history.dropLast() {
      guard checked.contains(id), let commit = commits[id], commit.passes else {
        throw Violation(rule: "every landed commit passed the check")
      }
      guard commit.edits.allSatisfy({ !$0.isProtected || approved.contains($0) }) else {
        throw Violation(rule: "a protected change needs approval")
      }
      guard !needsReview || commit.edits.allSatisfy(reviewed.contains) else {
        throw Violation(rule: "every landed change was reviewed")
      }
    }
  }
}
