import HeapModule
import MoaiCRDT

/// The tasks that can be claimed (rule §9.2).
///
/// Tasks with the same assignee, required capabilities and priority share a heap, ordered by when they became ready. A
/// claim compares the first task of each heap that it can take from. The ``ClaimOrder`` only affects that comparison, so
/// it can change without a rebuild. Tasks that are no longer ready are skipped when they reach the front.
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

  private struct Group: Hashable, Sendable {
    let required: [UTF8String]
    let priority: TaskPriority
  }

  /// By the name of the only agent that may claim the task. Nil: any agent that has the capabilities.
  private var queues: [UTF8String?: [Group: Heap<Place>]] = [:]

  mutating func insert(_ task: TaskID, _ record: TaskRecord) {
    let (owner, group) = ReadyQueue.demands(of: record)
    queues[owner, default: [:]][group, default: []].insert(Place(task, record))
  }

  /// Removes a task before its specification changes. O(tasks in its heap).
  mutating func remove(_ task: TaskID, _ record: TaskRecord) {
    let (owner, group) = ReadyQueue.demands(of: record)
    guard let queue = queues[owner]?[group] else { return }
    queues[owner]?[group] = Heap(queue.unordered.filter { $0.task != task })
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

  /// Removes and returns the first task that an agent with these capabilities can do.
  ///
  /// - Parameter isReady: whether a task is still ready, at this place and with this priority.
  mutating func pop(
    for capabilities: Set<UTF8String>, in order: ClaimOrder, where isReady: (Place, TaskPriority) -> Bool
  ) -> TaskID? {
    guard let first = first(for: capabilities, in: order, where: isReady) else { return nil }
    queues[first.owner]?[first.group]?.removeMin()
    removeIfEmpty(first.group, of: first.owner)
    return first.place.task
  }

  /// Like `pop`, but leaves the task in the queue.
  mutating func peek(
    for capabilities: Set<UTF8String>, in order: ClaimOrder, where isReady: (Place, TaskPriority) -> Bool
  ) -> TaskID? {
    first(for: capabilities, in: order, where: isReady)?.place.task
  }

  /// The first tasks in claim order, whatever they require. O(ready tasks), because it copies the heaps.
  func front(_ limit: Int, in order: ClaimOrder, where isReady: (Place, TaskPriority) -> Bool) -> [TaskID] {
    var keys: [TaskID: (Int64, Int64, TaskID)] = [:]
    for (group, var heap) in queues.values.joined() {
      let full = keys.count + limit
      while keys.count < full, let place = heap.popMin() {
        if isReady(place, group.priority) { keys[place.task] = order.key(place, group.priority) }
      }
    }
    return keys.values.sorted(by: <).prefix(limit).map(\.2)
  }

  private mutating func first(
    for capabilities: Set<UTF8String>, in order: ClaimOrder, where isReady: (Place, TaskPriority) -> Bool
  ) -> (owner: UTF8String?, group: Group, place: Place)? {
    var best: (owner: UTF8String?, group: Group, place: Place)?
    for owner in [nil, capabilities.first(where: ReadyQueue.isName)] {
      for group in Array((queues[owner] ?? [:]).keys) where group.required.allSatisfy(capabilities.contains) {
        while let place = queues[owner]?[group]?.min, !isReady(place, group.priority) {
          queues[owner]?[group]?.removeMin()
        }
        guard let place = queues[owner]?[group]?.min else {
          removeIfEmpty(group, of: owner)
          continue
        }
        if let best, order.key(best.place, best.group.priority) <= order.key(place, group.priority) { continue }
        best = (owner, group, place)
      }
    }
    return best
  }

  private mutating func removeIfEmpty(_ group: Group, of owner: UTF8String?) {
    if queues[owner]?[group]?.isEmpty == true { queues[owner]?[group] = nil }
    if queues[owner]?.isEmpty == true { queues[owner] = nil }
  }
}

/// The order in which ready tasks are claimed (rule §9.2).
struct ClaimOrder: Sendable {
  /// The order of claim entries of version 0.
  static let original = ClaimOrder(agingMilliseconds: 60_000)

  /// How long a task waits before it counts as one priority higher. Nil: a higher priority always comes first.
  let agingMilliseconds: Int64?

  fileprivate func key(_ place: ReadyQueue.Place, _ priority: TaskPriority) -> (Int64, Int64, TaskID) {
    guard let agingMilliseconds else { return (priority.rank, place.readyAt, place.task) }
    return (0, Deadlines.after(place.readyAt, priority.rank * agingMilliseconds), place.task)
  }
}
