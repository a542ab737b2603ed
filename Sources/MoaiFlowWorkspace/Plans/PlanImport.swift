import MoaiCRDT
package import MoaiFlow

/// Makes a swarm's tasks agree with a plan file.
///
/// Tasks are matched by plan and name, so importing a file again updates its tasks. New tasks are added atomically, and
/// then existing ones are edited one by one. If that is interrupted, the next import finishes it.
package struct PlanImport: Sendable {
  package enum Action: String, Sendable {
    case added, updated, unchanged
    /// The item is checked, and has no open task.
    case done
    /// The item is checked, so its open task is cancelled.
    case cancelled
    /// The item differs from its task, but an agent holds the task or it has finished.
    case kept
  }

  package struct Row: Sendable {
    package let item: PlanDocument.Item
    package fileprivate(set) var action: Action
    package fileprivate(set) var task: TaskStatus?
    /// The item as a task. Its dependencies are those outside the file.
    package fileprivate(set) var specification: TaskSpecification
  }

  package let name: String
  /// In the order of the file.
  package private(set) var rows: [Row] = []
  /// The plan's unfinished tasks that are no longer in the file. They are not changed.
  package let orphans: [TaskStatus]
  private let order: [Int]

  /// Works out the changes, without making any.
  ///
  /// - Parameter tasks: nil if there is no swarm yet.
  /// - Throws: ``PlanError`` for an invalid task or an unknown dependency.
  package init(_ document: PlanDocument, name: String, tasks: TaskReader?, files: PatternResolver) async throws {
    var existing: [String: TaskStatus] = [:]
    var after: TaskID?
    while let page = try await tasks?.list(plan: name, after: after, limit: 1_000) {
      for task in page.tasks { existing[task.record.specification.name ?? "\(task.id)"] = task }
      guard let next = page.next else { break }
      after = next
    }
    let names = Set(document.items.map(\.name))
    orphans = existing.filter { !names.contains($0) && !$1.record.state.isSettled }.values.sorted { $0.id < $1.id }
    (self.name, order) = (name, document.order)
    for item in document.items {
      let task = existing[item.name]
      let specification = try await PlanImport.specification(of: item, in: name, updating: task, tasks, files)
      let isOpen = task.map { !$0.record.state.isSettled } ?? false
      let action: Action =
        if item.isDone { !isOpen ? .done : task?.record.state == .leased ? .kept : .cancelled } else {
          task == nil ? .added : .unchanged
        }
      rows.append(Row(item: item, action: action, task: task, specification: specification))
    }
    for (position, row) in rows.enumerated() where !row.item.isDone {
      guard Set(needs(of: row)).count + row.specification.dependencies.count <= 64 else {
        throw PlanError(row.item.place, "a task can have at most 64 dependencies and subtasks")
      }
      guard let task = row.task,
        needs(of: row).contains(where: { rows[$0].task == nil }) || !changes(of: row).fields.isEmpty
      else { continue }
      rows[position].action = task.record.state == .leased || task.record.state.isSettled ? .kept : .updated
    }
  }

  private static func specification(
    of item: PlanDocument.Item, in plan: String, updating task: TaskStatus?, _ tasks: TaskReader?,
    _ files: PatternResolver
  ) async throws -> TaskSpecification {
    // What the file does not mention stays, such as a priority that was set in the dashboard. Lists are replaced.
    var fields = (task?.specification.json.objectValue ?? .empty).removing("files").removing("required_capabilities")
    for field in item.fields.fields { fields = fields.setting(field.name, to: field.value) }
    var dependencies: [StateValue] = []
    for (text, place) in item.references where !item.isDone {
      guard let id = try await tasks?.id(of: text), try await tasks?.status(of: id) != nil else {
        throw PlanError(place, "the dependency \(quoted(text)) is neither in this file nor an existing task")
      }
      dependencies.append(StateValue(id.description))
    }
    do {
      if let paths = item.fields["files"]?.arrayValue {
        let patterns = try paths.flatMap { try files.patterns(for: $0.stringValue ?? $0.line) }
        fields = fields.setting("files", to: .array(patterns.map { StateValue($0.description) }))
      }
      var specification = try TaskSpecification(fields: fields.setting("depends_on", to: .array(dependencies)))
      (specification.name, specification.plan) = (item.name, plan)
      try specification.check()
      return specification
    } catch {
      throw PlanError(item.place, "\(error)")
    }
  }

  /// The positions that a row waits for. A checked item counts only if its task has a result or will have one.
  package func needs(of row: Row) -> [Int] {
    row.item.needs.filter { !rows[$0].item.isDone || [.completed, .leased].contains(rows[$0].task?.record.state) }
  }

  /// The JSON fields in which a row differs from its task. Null clears a field.
  private func changes(of row: Row) -> StateObject {
    func fields(_ specification: TaskSpecification) -> StateObject {
      specification.normalized.json.objectValue ?? .empty
    }
    var wanted = row.specification
    wanted.dependencies += needs(of: row).compactMap { rows[$0].task?.id }
    let (old, new) = (row.task.map { fields($0.specification) } ?? .empty, fields(wanted))
    return TaskSpecification.form.names.filter { old[$0] != new[$0] }.reduce(.empty) {
      $0.setting($1, to: new[$1] ?? .null)
    }
  }

  /// - Throws: `.refused(.task(.duplicateName))` if another import has added a task meanwhile. Nothing was changed then.
  package mutating func apply(with allocator: TaskAllocator) async throws(SwarmError) {
    let reader = TaskReader(connection: allocator.connection)
    let added = rows.indices.filter { rows[$0].action == .added }
    if !added.isEmpty {
      let steps = Dictionary(uniqueKeysWithValues: added.enumerated().map { ($1, $0) })
      var plan = TaskPlan()
      for row in added.map({ rows[$0] }) {
        var specification = row.specification
        specification.dependencies += needs(of: row).compactMap { rows[$0].task?.id }
        plan.add(specification, after: Set(needs(of: row)).sorted().compactMap { steps[$0] })
      }
      let ids = try await allocator.add(plan)
      for (position, id) in zip(added, ids) { rows[position].task = try await reader.status(of: id) }
    }
    // Dependencies are edited first, so that a reversed dependency never forms a cycle. Cancelling comes last, so that it
    // blocks no task that is about to lose that dependency.
    for position in order.filter({ rows[$0].action == .updated }) + order.filter({ rows[$0].action == .cancelled }) {
      guard let id = rows[position].task?.id else { continue }
      do throws(SwarmError) {
        if rows[position].action == .cancelled {
          try await allocator.cancel(id)
        } else {
          rows[position].task = try await allocator.change(id, fields: changes(of: rows[position]), since: nil, id: nil)
        }
      } catch .refused(.task(.wrongState)) {
        rows[position].action = .kept
      }
    }
  }
}
