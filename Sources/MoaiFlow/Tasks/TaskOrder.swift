import HeapModule
import MoaiCRDT

/// The IDs of the tasks in the order of their creation, with the few facts by which lists select them.
///
/// A search reads about two bytes per task here, instead of looking up each record. Removed tasks keep their places
/// until ``compact()``.
struct TaskOrder: Sendable, RandomAccessCollection {
  private struct Mark: Sendable {
    /// Nil once the task is removed.
    var state: TaskState?
    var isStuck = false
  }

  private var ids: [TaskID] = []
  private var marks: [Mark] = []
  /// The last change of each task.
  private var revisions: [Revision] = []
  /// The number of tasks that are blocked, or wait for a blocked task.
  private(set) var stuckCount = 0

  var startIndex: Int { 0 }
  var endIndex: Int { ids.count }
  subscript(position: Int) -> TaskID { ids[position] }

  private func position(of id: TaskID) -> Int? {
    let position = ids.partitioningIndex { $0 >= id }
    return position < ids.count && ids[position] == id ? position : nil
  }

  // MARK: Changing

  /// - Precondition: the ID is greater than all others.
  mutating func append(_ id: TaskID, _ state: TaskState, changedAt revision: Revision) {
    ids.append(id)
    marks.append(Mark(state: state))
    revisions.append(revision)
  }

  mutating func update(_ id: TaskID, _ state: TaskState, changedAt revision: Revision) {
    guard let position = position(of: id) else { return }
    (marks[position].state, revisions[position]) = (state, revision)
  }

  mutating func remove(_ id: TaskID) {
    guard let position = position(of: id) else { return }
    marks[position].state = nil
  }

  mutating func compact() {
    let kept = marks.indices.filter { marks[$0].state != nil }
    stuckCount = kept.count { marks[$0].isStuck }
    (ids, marks, revisions) = (kept.map { ids[$0] }, kept.map { marks[$0] }, kept.map { revisions[$0] })
  }

  /// Marks a task as stuck or not, from its state and the marks of its dependencies. Returns whether the mark changed.
  mutating func updateStuck(_ id: TaskID, dependencies: @autoclosure () -> [TaskID]) -> Bool {
    guard let own = position(of: id) else { return false }
    let isStuck =
      switch marks[own].state {
      case .blocked: true
      case .waiting: dependencies().contains { position(of: $0).map { marks[$0].isStuck } == true }
      default: false
      }
    guard isStuck != marks[own].isStuck else { return false }
    marks[own].isStuck = isStuck
    stuckCount += isStuck ? 1 : -1
    return true
  }

  // MARK: Searching

  /// The tasks that follow `first`, oldest first.
  ///
  /// - Parameter state: nil selects all.
  func tasks(in state: TaskState?, after first: TaskID? = nil) -> some Sequence<TaskID> {
    let start = first.map { first in ids.partitioningIndex { $0 > first } } ?? 0
    return tasks(from: start) { $0.state != nil && (state == nil || $0.state == state) }
  }

  /// Oldest first.
  var stuck: some Sequence<TaskID> { tasks(from: stuckCount == 0 ? ids.count : 0, where: \.isStuck) }

  @inline(__always)
  private func tasks(from start: Int, where isIncluded: @escaping (Mark) -> Bool) -> some Sequence<TaskID> {
    sequence(state: start) { next in
      guard let found = marks[next...].firstIndex(where: isIncluded) else { return nil }
      next = found + 1
      return ids[found]
    }
  }

  /// The tasks that have changed last, newest first.
  func recent(in state: TaskState?, limit: Int, where isIncluded: (TaskID) -> Bool) -> [TaskID] {
    var newest = Heap<Change>()
    var least = Revision.min
    // New tasks tend to have the newest changes, so most others fail the first comparison.
    for position in revisions.indices.reversed() where revisions[position] > least {
      guard let own = marks[position].state, state == nil || own == state, isIncluded(ids[position]) else { continue }
      newest.insert(Change(revision: revisions[position], position: position))
      if newest.count > limit { newest.removeMin() }
      if newest.count == limit { least = newest.min?.revision ?? .max }
    }
    return newest.unordered.sorted(by: >).map { ids[$0.position] }
  }

  private struct Change: Comparable {
    let revision: Revision
    let position: Int

    static func < (left: Self, right: Self) -> Bool {
      (left.revision, left.position) < (right.revision, right.position)
    }
  }
}

extension TaskTable {
  /// Brings the marks of stuck tasks up to date. O(the given tasks, and those whose mark changes).
  ///
  /// Call it once after all changes of an entry. Cancelling a blocked task would otherwise clear and set the marks of
  /// everything that waits for it.
  mutating func updateStuck(from changed: [TaskID]) {
    guard order.stuckCount > 0 || counts[.blocked, default: 0] > 0 else { return }
    var pending = changed
    while let id = pending.popLast() {
      guard order.updateStuck(id, dependencies: tasks[id]?.specification.dependencies ?? []) else { continue }
      pending += dependents[id] ?? []
    }
  }
}
