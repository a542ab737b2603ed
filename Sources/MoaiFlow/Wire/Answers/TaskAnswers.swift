import MoaiCRDT

extension WireObject {
  package func task(_ name: String) throws(WireError) -> TaskID {
    guard let task = TaskID(try text(name).string) else { throw WireError(place.appending(name), "is not a task id") }
    return task
  }

  package func lease(_ name: String) throws(WireError) -> LeaseToken {
    guard let token = LeaseToken(try text(name).string) else {
      throw WireError(place.appending(name), "is not a lease token")
    }
    return token
  }

  /// Null is no token: whoever has lost his should not write as if he needed none.
  package func optionalLease(_ name: String) throws(WireError) -> LeaseToken? {
    object[UTF8String(name)] == nil ? nil : try lease(name)
  }
}

extension TaskOutcome {
  /// What became of a step in the life of a task: `{id, state, expires_at?, keys?}`.
  package init(answer fields: WireObject) throws(WireError) {
    let task = try fields.task("id")
    if fields.optional("expires_at") != nil {
      self = .renewed(task, expiresAt: try fields.instant("expires_at"))
    } else if fields.optional("keys") != nil {
      self = .completed(
        task, try fields.list("keys") { fields throws(WireError) in try KeyResult(answer: fields) })
    } else {
      self = .moved(task, try fields.choice(required: "state", of: TaskState.self))
    }
  }
}
