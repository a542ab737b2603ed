import MoaiCRDT
package import MoaiFlow

/// The runner's record of one task, over all its attempts. Reports and the prompts of later tasks read it.
struct TaskWork: Equatable, Sendable {
  static let keyPrefix = "runner/task/"

  let task: TaskID
  /// The latest run and attempt that worked on the task.
  var run: Int?
  var attempt: String?
  /// Whether that attempt has not reported its outcome. If the task has failed meanwhile, the runner crashed.
  var isOpen = false
  var blockCause: BlockCause?
  var turns = 0
  var cost = Cost()
  var flakes: [String] = []
  var conflicts: [String] = []
  /// The conflicts that the agent resolved by dropping its own edit.
  var droppedEdits: [String] = []
  /// The files of ``Merge/keptBoth`` in all merges that became a part of the work.
  var keptBoth: [String] = []
  /// The work that last passed all gates.
  var result: WorkResult?
  var isReverted = false
  /// A completed task cannot be reopened, so a retry after a revert adds a copy. These fields link the two.
  var copy: TaskID?
  var original: TaskID?

  static let form = JSONRecord<TaskWork>(.field("task_id", \.task, .task)) { TaskWork(task: $0) }
    .adding(\.run) { .optional("run", $0, .count) }
    .adding(\.attempt) { .optional("attempt", $0, .string) }
    .adding(\.isOpen) { .field("open", $0, .flag) }
    .adding(\.blockCause) { .optional("blocked_by", $0, .word) }
    .adding(\.turns) { .field("turns", $0, .count) }
    .adding(\.cost) { .all(of: $0, Cost.form) }
    .adding(\.flakes) { .some("flakes", $0, .string) }
    .adding(\.conflicts) { .some("conflicts", $0, .string) }
    .adding(\.droppedEdits) { .some("dropped_edits", $0, .string) }
    .adding(\.keptBoth) { .some("kept_both", $0, .string) }
    .adding(\.result) { .optional("result", $0, WorkResult.form.form) }
    .adding(\.isReverted) { .field("reverted", $0, .flag) }
    .adding(\.copy) { .optional("copy", $0, .task) }
    .adding(\.original) { .optional("original", $0, .task) }

  mutating func addKeptBoth(of merge: Merge) {
    keptBoth = Array(Set(keptBoth + merge.keptBoth).sorted().prefix(RunnerLimits.listLength))
  }
}

/// The description of work that has passed all gates.
struct WorkResult: Equatable, Sendable {
  var summary: String
  /// The commit after the target was rebased. The task's own result keeps the ID from its landing.
  var rebasedCommit: ObjectID?
  var size = ChangeSize(files: 0)
  /// The first changed files.
  var files: [String] = []
  var addedTests = 0
  var testChanges: [String] = []
  /// The first of ``TestChanges/edits``.
  var testEdits: [String] = []
  var taskCheck: TaskCheckResult?

  static let form = JSONRecord<WorkResult>(.field("summary", \.summary, .string)) { WorkResult(summary: $0) }
    .adding(\.rebasedCommit) { .optional("rebased_commit", $0, .objectID) }
    .adding(\.size) { .field("size", $0, ChangeSize.form.form) }
    .adding(\.files) { .some("files", $0, .string) }
    .adding(\.addedTests) { .field("added_tests", $0, .count) }
    .adding(\.testChanges) { .some("test_changes", $0, .string) }
    .adding(\.testEdits) { .some("test_edits", $0, .string) }
    .adding(\.taskCheck) { .optional("task_check", $0, TaskCheckResult.form.form) }
}

struct TaskCheckResult: Equatable, Sendable {
  var command: String
  /// Whether the check failed without the work. If it did not, passing it proves little.
  var failedBefore: Bool

  static let form = JSONRecord<TaskCheckResult>(
    .field("command", \.command, .string), .field("failed_before", \.failedBefore, .flag)
  ) {
    TaskCheckResult(command: $0, failedBefore: $1)
  }
}

struct ChangeSize: Equatable, Sendable, CustomStringConvertible {
  var files: Int
  var binaryFiles = 0
  var added = 0
  var removed = 0

  var description: String {
    counted(files, "file") + (binaryFiles > 0 ? " (\(binaryFiles) binary)" : "") + ", +\(added) -\(removed)"
  }

  static let form = JSONRecord<ChangeSize>(.field("files", \.files, .count)) { ChangeSize(files: $0) }
    .adding(\.binaryFiles) { .field("binary_files", $0, .count) }
    .adding(\.added) { .field("added", $0, .count) }
    .adding(\.removed) { .field("removed", $0, .count) }
}

extension RunnerState {
  func work(on task: TaskID) async throws -> TaskWork? {
    try await read(TaskWork.keyPrefix + "\(task)", as: TaskWork.form).record
  }

  /// The completed tasks whose work was taken back, and has not been redone.
  package func revertedTasks() async throws -> Set<TaskID> {
    let work = try await allWork()
    let completed = Set(try await allTasks(in: .completed).map(\.id))
    return Set(
      work.filter { $1.isReverted && $1.copy.map { completed.contains($0) && work[$0]?.isReverted != true } != true }
        .keys)
  }

  func allWork() async throws -> [TaskID: TaskWork] {
    Dictionary(try await list(TaskWork.keyPrefix, as: TaskWork.form).map { ($0.task, $0) }) { $1 }
  }

  func updateWork(on task: TaskID, by agent: AgentID, _ change: (inout TaskWork) -> Void) async throws {
    try await update(
      TaskWork.keyPrefix + "\(task)", as: TaskWork.form, initial: TaskWork(task: task), by: agent, change)
  }

  package func setReverted(_ isReverted: Bool, _ task: TaskID, by agent: AgentID) async throws {
    try await updateWork(on: task, by: agent) { $0.isReverted = isReverted }
  }

  /// Whether `moai-flow revert` has undone the task, and it has not been retried since.
  package func isReverted(_ task: TaskID) async throws -> Bool {
    try await work(on: task).map { $0.isReverted && $0.copy == nil } ?? false
  }

  /// Adds a copy of a reverted task. The copy is held until it is linked, so that no runner misses its check or its note.
  package func redo(_ task: TaskStatus, note: String?, by agent: AgentID) async throws -> TaskID {
    let allocator = TaskAllocator(connection: reader.connection, agent: agent)
    var specification = task.specification
    specification.name = nil
    specification.deadline = nil
    specification.notBefore = RunnerState.now + 3_600_000
    specification.dependencies = []
    for id in task.specification.dependencies where try await self.task(id) != nil {
      specification.dependencies.append(id)
    }
    let original = try await work(on: task.id)?.original ?? task.id
    let copy = try await allocator.add(specification)
    try await updateWork(on: copy, by: agent) { $0.original = original }
    for id in Set([task.id, original]) { try await updateWork(on: id, by: agent) { $0.copy = copy } }
    if let note { try await allocator.addNote(note, to: copy) }
    try await allocator.change(copy) { $0.notBefore = nil }
    return copy
  }
}
