import HTTPTypes
import MoaiCRDT
import MoaiFlow

// Wherever a request names a task, it may use the task's ID, number or name.

extension HubRequest {
  /// The task in the path.
  func task(in swarm: Swarm) async throws -> TaskID {
    let text = try segment("task")
    if let id = TaskID(text) { return id }
    guard let id = try await swarm.tasks.id(of: text) else {
      throw Problem(.notFound, "unknown_task", "there is no task \(text.prefix(64))")
    }
    return id
  }

  /// The task in a query parameter.
  func task(inQuery name: String, of swarm: Swarm) async throws -> TaskID? {
    guard let text = query[name] else { return nil }
    guard let id = try await swarm.tasks.id(of: text) else {
      throw Problem.invalid("/\(name)", "must be the ID, number or name of a task")
    }
    return id
  }
}

extension WireObject {
  /// The fields of a question or a proposal, with an ID in place of a number, a name or a lease token in `task`.
  func resolvingTask(for request: HubRequest, at hub: HubContext) async throws -> WireObject {
    guard let text = optional("task")?.queryText, TaskID(text) == nil else { return self }
    var id = LeaseToken(text)?.task
    if id == nil { id = try await hub.swarm(of: request).tasks.id(of: text) }
    guard let id else { throw Problem.invalid("/task", "must be the ID, number or name of a task") }
    return WireObject(trusted: object.setting("task", to: StateValue(id.description)), at: place)
  }

  /// A task's fields with the numbers and names in `depends_on` replaced by IDs.
  func resolvingDependencies(in swarm: Swarm) async throws -> WireObject {
    guard object["depends_on"] != nil else { return self }
    return WireObject(trusted: try await swarm.tasks.resolvingDependencies(of: object), at: place)
  }
}
