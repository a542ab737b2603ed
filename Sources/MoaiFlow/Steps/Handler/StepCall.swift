import MoaiCRDT

/// One call of `step`, `spawn` or a wait. It runs in the caller's isolation, and reports to the ``StepRun``.
struct StepCall: Sendable {
  let name: String
  private let run: StepRun
  private let scope: HandlerScope

  var tasks: TaskAllocator { run.tasks }
  var token: LeaseToken { run.lease.token }

  /// - Throws: for an invalid name, outside a worker, or inside another step.
  init(_ name: String, of lease: Lease) throws(SwarmError) {
    try StepRecord.check(name: name)
    guard let run = lease.link.run,
      let scope = HandlerScope.current?.lease == lease.token ? HandlerScope.current : lease.link.scope
    else { throw .refused(.step(StepRefusal(.outsideWorker, name, of: lease.task))) }
    if let outer = scope.step { throw run.refusal(.nested, name, what: outer) }
    (self.name, self.run, self.scope) = (name, run, scope)
  }

  /// Returns the stored step. Otherwise it runs `work`, and stores the value of `commit` with its transaction.
  nonisolated(nonsending) func step<Work>(
    _ work: nonisolated(nonsending) () async throws -> Work,
    commit: nonisolated(nonsending) (Work, inout StateTransaction) async throws -> StateValue
  ) async throws -> StepRecord {
    try await once(as: .step) { handles in
      try await scope.restartIfStreamed(name)
      let elapsed = run.options.stepClock.stopwatch()
      let done = try await scope.runStep(name, work)
      return try await scope.runStep(name) {
        try await outlastingOutages {
          try await TransactionRunner(tasks.connection, attempts: 100).run(withEffects: { try await commit(done, &$0) })
          {
            value, change in
            try change.requireNoQuestion()
            let step = TaskEffects.Step(
              name: name, value: value, milliseconds: elapsed().milliseconds, handles: handles)
            return try await finish(step, writes: change.writes, tasks: change.tasks)
          }
        }
      }
    }
  }

  func spawn(_ children: [TaskSpecification]) async throws -> StepRecord {
    try await once(as: .spawn) { handles in
      try await scope.flushEdits()
      return try await scope.runStep(name) {
        try await finish(.init(name: name, value: nil, handles: handles), tasks: children)
      }
    }
  }

  func wait(for condition: TaskWait) async throws -> StepRecord {
    try await wait(as: condition.kind) {
      try await send { .wait(name, condition, under: token, by: tasks.agent, via: tasks.via, id: $0) }
    }
  }

  /// Returns a wait once it has ended.
  ///
  /// - Parameters:
  ///   - isCurrent: whether an earlier run's record of the wait needs no new request.
  ///   - open: sends the request.
  nonisolated(nonsending) func wait(
    as kind: StepRecord.Kind, isCurrent: (StepRecord) -> Bool = \.isDone,
    open: nonisolated(nonsending) () async throws -> StepRecord
  ) async throws -> StepRecord {
    var step = try await run.begin(name, as: kind).flatMap { isCurrent($0) ? $0 : nil }
    return try await HandlerScope.with(scope) {
      if step?.isDone != true {
        do {
          if scope.holdsLock { throw run.refusal(.wouldRepeat, name, what: "the block of a lock that it holds") }
          try await run.requireNoFailure(before: name)
          try await scope.flushEdits()
          if step == nil { step = try await open() }
        } catch {
          await run.fail(name, with: error, wouldRepeat: false)
          throw error
        }
      }
      guard let step, step.isDone else { return try await run.wait(name) }
      await run.finish(name)
      return step
    }
  }

  /// Sends a request until the swarm has decided it, and returns the step of its response.
  func send(_ operation: (CommandID) -> SwarmOperation<StepReceipt>) async throws(SwarmError) -> StepRecord {
    try await run.options.send(for: run.lease) { id throws(SwarmError) in try await tasks.connection.run(operation(id))
    }
    .step
  }

  /// Repeats `body` during an outage, so that the step's finished work is not lost.
  nonisolated(nonsending) func outlastingOutages<Value>(_ body: nonisolated(nonsending) () async throws -> Value)
    async throws -> Value
  {
    while true {
      do { return try await body() } catch let error as SwarmError {
        guard await run.options.outlasts(error, for: run.lease) else { throw error }
      }
    }
  }

  private func finish(_ step: TaskEffects.Step, writes: [WriteRequest] = [], tasks added: [TaskSpecification])
    async throws(SwarmError) -> StepRecord
  {
    try await send {
      .finish(step, writes: writes, tasks: added, under: token, by: tasks.agent, via: tasks.via, id: $0)
    }
  }

  private nonisolated(nonsending) func once(
    as kind: StepRecord.Kind, _ body: nonisolated(nonsending) (_ handles: [String]) async throws -> StepRecord
  ) async throws -> StepRecord {
    let stored = try await run.begin(name, as: kind)
    // The end of a call can start a suspension, which needs the scope.
    return try await HandlerScope.with(scope) {
      do {
        let step = if let stored { stored } else { try await body(try await run.admit(name)) }
        await run.finish(name)
        return step
      } catch {
        await run.fail(name, with: error, wouldRepeat: true)
        throw error
      }
    }
  }
}

extension Clock where Duration == Swift.Duration {
  /// Returns a function that gives the time since this call.
  fileprivate func stopwatch() -> @Sendable () -> Duration {
    let start = now
    return { start.duration(to: now) }
  }
}
