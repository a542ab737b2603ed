import MoaiCRDT

/// One run of a worker's handler: the steps that it has used, and its calls that wait.
///
/// Once every branch of the handler waits, the run asks the swarm to suspend the task.
actor StepRun {
  private typealias Waiting = AsyncThrowingStream<StepRecord, any Error>

  private struct Failure {
    let name: UTF8String
    let error: any Error
    /// The Swift task that got the error.
    let branch: Int?
    /// A new step that this branch has stored since.
    var handler: String?
  }

  /// The quiet time before a suspension, in which a branch that is between two calls can reach the next one.
  private static let pause = Duration.milliseconds(1)
  private static let pauseWithBranches = Duration.milliseconds(20)

  nonisolated let tasks: TaskAllocator
  nonisolated let lease: Lease
  nonisolated let options: WorkerOptions
  private let onSuspension: @Sendable () -> Void

  private let stored: [UTF8String: StepRecord]
  /// For each step that has failed in an earlier run, the stored step that has handled its error.
  private let handlers: [UTF8String: String]
  private var used: Set<UTF8String> = []
  /// The steps that have thrown, and have not succeeded since.
  private var failures: [Failure] = []
  /// The waits that the handler has cancelled, such as the loser of a race. A later run may find them ended.
  private var abandoned: Set<UTF8String> = []
  /// The calls that run a function or a request.
  private var running = 0
  private var waiting: [UTF8String: Waiting.Continuation] = [:]
  /// Counts every start and end of a call.
  private var activity = 0
  private var firstBranch: Int?
  private var hasBranches = false
  private var suspensionRequest: Task<Void, Never>?
  private var isSuspended = false
  private var isOver = false
  /// The swarm's count of attempts, which a new step restarts.
  private(set) var attempt: Int64

  init(
    _ lease: Lease, of tasks: TaskAllocator, options: WorkerOptions, onSuspension: @escaping @Sendable () -> Void
  ) {
    self.lease = lease
    self.tasks = tasks
    self.options = options
    self.onSuspension = onSuspension
    stored = Dictionary(lease.steps.map { (UTF8String($0.name), $0) }) { first, _ in first }
    handlers = Dictionary(lease.steps.flatMap { step in step.handles.map { (UTF8String($0), step.name) } }) {
      first, _ in first
    }
    attempt = lease.attempt
  }

  /// Whether the task has been suspended. It waits for a request that may do so.
  var hasSuspended: Bool {
    get async {
      while let request = suspensionRequest { await request.value }
      return isSuspended
    }
  }

  /// Why the task must not run again by itself: a step has handled the error of one that might then succeed.
  var handledFailure: String? {
    failures.lazy.compactMap { failure in
      failure.handler.map { "step '\($0)' has handled the error of step '\(failure.name)'" }
    }.first
  }

  private static var branch: Int? { withUnsafeCurrentTask { $0?.hashValue } }

  /// Stops further steps and suspensions, and returns ``hasSuspended``.
  func end() async -> Bool {
    isOver = true
    let hasSuspended = await hasSuspended
    endWaits(throwing: CancellationError())
    return hasSuspended
  }

  // MARK: Calls

  /// Starts a call, and returns the step that an earlier run has stored under its name. End it with `finish`,
  /// `fail` or `wait`.
  func begin(_ name: String, as kind: StepRecord.Kind) async throws -> StepRecord? {
    guard await !hasSuspended, !isOver else { throw CancellationError() }
    let key = UTF8String(name)
    if let step = stored[key], step.kind != kind { throw refusal(.otherKind, name, what: step.kind.rawValue) }
    guard used.insert(key).inserted else { throw refusal(.repeatedName, name) }
    let branch = Self.branch
    firstBranch = firstBranch ?? branch
    hasBranches = hasBranches || branch != firstBranch
    running += 1
    activity += 1
    return stored[key]
  }

  /// Refuses a new step whose error an earlier run has handled. Returns the failed steps that the new one handles.
  func admit(_ name: String) throws(SwarmError) -> [String] {
    let key = UTF8String(name)
    if let handler = handlers[key] { throw refusal(.handledError, name, what: handler) }
    return failures.filter { $0.name != key && $0.handler == nil && $0.branch == Self.branch }.map(\.name.string)
  }

  func finish(_ name: String) {
    let key = UTF8String(name)
    failures.removeAll { $0.name == key }
    for index in failures.indices where stored[key] == nil && failures[index].branch == Self.branch {
      failures[index].handler = failures[index].handler ?? name
    }
    noteProgress(at: key)
    endCall()
  }

  /// - Parameter wouldRepeat: whether the call has run a function, which the next run would call again.
  func fail(_ name: String, with error: any Error, wouldRepeat: Bool) {
    let key = UTF8String(name)
    used.remove(key)
    if !wouldRepeat, Task.isCancelled { abandoned.insert(key) }
    if wouldRepeat {
      failures = failures.filter { $0.name != key } + [Failure(name: key, error: error, branch: Self.branch)]
    }
    endCall()
  }

  /// Refuses a wait after a failed step or a cancelled wait, after which the next run could take another path.
  func requireNoFailure(before name: String) throws(SwarmError) {
    if let wait = abandoned.min(), failures.isEmpty { throw refusal(.abandonedWait, name, what: wait.string) }
    guard let failure = failures.first else { return }
    throw refusal(.wouldRepeat, name, what: "the failed step '\(failure.name)' (\(failure.error))")
  }

  /// Waits until an open wait ends. If the task is suspended instead, it throws `CancellationError`.
  func wait(_ name: String) async throws -> StepRecord {
    let (key, wait) = (UTF8String(name), Waiting.makeStream())
    if isOver { wait.continuation.finish() } else { waiting[key] = wait.continuation }
    noteProgress(at: key)
    endCall()
    defer {
      waiting[key] = nil
      suspendIfIdle()
    }
    for try await step in wait.stream { return step }
    abandoned.insert(key)
    throw CancellationError()
  }

  nonisolated func refusal(_ reason: StepRefusal.Reason, _ name: String, what: String? = nil) -> SwarmError {
    .refused(.step(StepRefusal(reason, name, of: lease.task, what: what)))
  }

  private func noteProgress(at name: UTF8String) { if stored[name] == nil { attempt = 1 } }

  private func endCall() {
    running -= 1
    suspendIfIdle()
  }

  private func endWaits(throwing error: any Error) {
    for wait in waiting.values { wait.finish(throwing: error) }
    waiting = [:]
  }

  // MARK: Suspending

  private func suspendIfIdle() {
    activity += 1
    guard running == 0, !waiting.isEmpty else { return }
    Task { [seen = activity] in
      try? await options.stepClock.sleep(for: hasBranches ? Self.pauseWithBranches : Self.pause)
      guard activity == seen, await !hasSuspended else { return }
      do throws(SwarmError) { try await HandlerScope.current?.flushEdits() } catch { return endWaits(throwing: error) }
      guard activity == seen, !isOver, suspensionRequest == nil else { return }
      // A branch may be about to throw this error. It fails the attempt, which a suspension would hide.
      if let failure = failures.first { return endWaits(throwing: failure.error) }
      suspensionRequest = Task { await suspend() }
    }
  }

  private func suspend() async {
    defer { suspensionRequest = nil }
    let names = waiting.keys.sorted().map(\.string)
    guard !names.isEmpty else { return }
    do throws(SwarmError) {
      let receipt = try await options.send(for: lease, while: { !self.isOver }) {
        [tasks, lease] id throws(SwarmError) in
        try await tasks.connection.run(.suspend(lease.token, until: names, by: tasks.agent, via: tasks.via, id: id))
      }
      guard receipt.state == .leased else {
        isSuspended = true
        return onSuspension()
      }
      for step in receipt.steps { waiting.removeValue(forKey: UTF8String(step.name))?.yield(step) }
    } catch {
      endWaits(throwing: error)
    }
  }
}

extension StepRun {
  /// Links a lease to its run, without taking part in the lease's equality.
  struct Link: Sendable, Hashable {
    var run: StepRun?
    /// For calls from a Swift task that has not inherited the handler's scope.
    var scope: HandlerScope?

    static func == (_: Self, _: Self) -> Bool { true }
    func hash(into _: inout Hasher) {}
  }
}
