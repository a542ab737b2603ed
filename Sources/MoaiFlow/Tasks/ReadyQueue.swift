import MoaiCRDT

/// The tasks that can be claimed (rule §9.2).
///
/// Tasks with the same assignee, required capabilities and priority share a ``ReadyLine``. A claim compares the first
/// task of each line that it can take from. The ``ClaimOrder`` only affects that comparison, so it can change without a
/// rebuild. Tasks that are no longer ready are dropped when they reach the front.
struct ReadyQueue: Sendable {
  struct Place: Comparable, Sendable, Hashable {
    let readyAt: Int64
    let task: TaskID

    init(_ task: TaskID, _ record: TaskRecord) {
      readyAt = record.readyAt ?? 0
      self.task = task
    }

    static func < (left: Self, right: Self) -> Bool {
      left.readyAt == right.readyAt ? left.task < right.task : left.readyAt < right.readyAt
    }
  }

  /// The task that an agent would get next.
  struct Front: Sendable {
    fileprivate let owner: UTF8String?
    fileprivate let group: Group
    fileprivate let head: ReadyLine.Head

    var task: TaskID { head.place.task }
    var files: [FilePattern] { head.files }
  }

  /// Whether a task is still ready, at this place and with this priority and these files.
  typealias Readiness = (Place, TaskPriority, [FilePattern]) -> Bool

  fileprivate struct Group: Hashable, Sendable {
    let required: [UTF8String]
    let priority: TaskPriority
  }

  /// By the name of the only agent that may claim the task. Nil: any agent that has the capabilities.
  private var queues: [UTF8String?: [Group: ReadyLine]] = [:]

  mutating func insert(_ task: TaskID, _ record: TaskRecord) {
    let (owner, group) = ReadyQueue.demands(of: record)
    queues[owner, default: [:]][group, default: ReadyLine()].insert(Place(task, record), record.specification.files)
  }

  /// Removes a task before its specification changes. O(tasks in its line that have the same files).
  mutating func remove(_ task: TaskID, _ record: TaskRecord) {
    let (owner, group) = ReadyQueue.demands(of: record)
    queues[owner]?[group]?.remove(task, record.specification.files)
  }

  /// Removes all tasks that are assigned to an agent.
  mutating func removeTasks(of agent: AgentID) { queues[ReadyQueue.name(of: agent)] = nil }

  private static func demands(of record: TaskRecord) -> (owner: UTF8String?, group: Group) {
    let wanted = record.specification
    let required = wanted.requiredCapabilities.map { UTF8String($0) }
    return (wanted.agent.map(name), Group(required: required, priority: wanted.priority))
  }

  /// Being a certain agent is a capability that only that agent has. No other capability has a control character.
  static func name(of agent: AgentID) -> UTF8String { UTF8String("\u{1}" + agent.name.string) }
  private static func isName(_ capability: UTF8String) -> Bool { capability.string.utf8.first == 1 }

  /// The first task that a claim can take.
  mutating func first(for claimant: Claimant, in order: ClaimOrder, where isReady: Readiness) -> Front? {
    var best: Front?
    for owner in [nil, claimant.capabilities.first(where: ReadyQueue.isName)] {
      for group in Array((queues[owner] ?? [:]).keys) where claimant.accepts(group.required) {
        guard let head = queues[owner]?[group]?.first(where: { isReady($0, group.priority, $1) }) else {
          removeIfEmpty(group, of: owner)
          continue
        }
        if let best, order.key(best.head.place, best.group.priority) <= order.key(head.place, group.priority) {
          continue
        }
        best = Front(owner: owner, group: group, head: head)
      }
    }
    return best
  }

  /// Removes the task that ``first(for:in:where:)`` has just returned.
  mutating func remove(_ front: Front) {
    queues[front.owner]?[front.group]?.removeFirst()
    removeIfEmpty(front.group, of: front.owner)
  }

  /// Hides that task, and all tasks of its line that have the same files, until ``restore(_:)``.
  mutating func skip(_ front: Front) { queues[front.owner]?[front.group]?.skipFirst() }

  mutating func restore(_ skipped: [Front]) {
    for front in skipped { queues[front.owner]?[front.group]?.restore(front.head) }
  }

  /// The first tasks in claim order, whatever they require. O(ready tasks), because it copies the lines.
  func front(_ limit: Int, in order: ClaimOrder, where isReady: Readiness) -> [TaskID] {
    var keys: [TaskID: (Int64, Int64, TaskID)] = [:]
    for (group, var line) in queues.values.joined() {
      let full = keys.count + limit
      while keys.count < full, let head = line.first(where: { isReady($0, group.priority, $1) }) {
        keys[head.place.task] = order.key(head.place, group.priority)
        line.removeFirst()
      }
    }
    return keys.values.sorted(by: <).prefix(limit).map(\.2)
  }

  private mutating func removeIfEmpty(_ group: Group, of owner: UTF8String?) {
    if queues[owner]?[group]?.isEmpty == true { queues[owner]?[group] = nil }
    if queues[owner]?.isEmpty == true { queues[owner] = nil }
  }
}

/// Which tasks a claim can take.
struct Claimant: Sendable {
  let capabilities: Set<UTF8String>
  private let selection: UTF8String?

  /// - Parameter selection: if set, the agent counts as having this capability, and takes only tasks that require it.
  init(_ capabilities: Set<UTF8String>, selecting selection: UTF8String? = nil) {
    self.capabilities = selection.map { capabilities.union([$0]) } ?? capabilities
    self.selection = selection
  }

  func accepts(_ required: [UTF8String]) -> Bool {
    required.allSatisfy(capabilities.contains) && selection.map(required.contains) != false
  }
}

/// The order in which ready tasks are claimed (rule §9.2).
struct ClaimOrder: Sendable {
  /// The order of claims without ``EntryRules/agesTasksBySetting``.
  static let original = ClaimOrder(agingMilliseconds: 60_000)

  /// How long a task waits before it counts as one priority higher. Nil: a higher priority always comes first.
  let agingMilliseconds: Int64?

  fileprivate func key(_ place: ReadyQueue.Place, _ priority: TaskPriority) -> (Int64, Int64, TaskID) {
    guard let agingMilliseconds else { return (priority.rank, place.readyAt, place.task) }
    return (0, Deadlines.after(place.readyAt, priority.rank * agingMilliseconds), place.task)
  }
}
