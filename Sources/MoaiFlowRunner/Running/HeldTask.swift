import MoaiCRDT
import MoaiFlow
import Synchronization

/// A task under a lease, from the claim to the report of the attempt's outcome.
final class HeldTask: Sendable {
  /// The hub's limit for the reason of a failure, less room for an ellipsis.
  private static let reasonBytes = 1_000

  let allocator: TaskAllocator
  let token: LeaseToken
  let length: Duration
  /// Whether a failure ends the lease and counts as one of the task's attempts.
  private let reportsFailure: Bool
  private let unwritten = Mutex(Unwritten())

  private struct Unwritten {
    var changes: [@Sendable (inout TaskWork) -> Void] = []
    /// The part of the attempt's usage that the task's record already has.
    var recorded = Usage()
  }

  init(allocator: TaskAllocator, token: LeaseToken, length: Duration, reportsFailure: Bool = true) {
    self.allocator = allocator
    self.token = token
    self.length = length
    self.reportsFailure = reportsFailure
  }

  /// Changes the task's ``TaskWork`` with the next flush.
  func record(_ change: @escaping @Sendable (inout TaskWork) -> Void) {
    unwritten.withLock { $0.changes.append(change) }
  }

  /// - Parameter cost: the attempt's total so far.
  func flush(_ cost: Cost, to state: RunnerState) async throws {
    let pending = unwritten.withLock { exchange(&$0, with: Unwritten(recorded: cost.usage)) }
    guard !pending.changes.isEmpty || pending.recorded != cost.usage else { return }
    try await state.updateWork(on: token.task, by: allocator.agent) { work in
      for change in pending.changes { change(&work) }
      work.cost = work.cost.adding(Cost(usage: cost.usage.since(pending.recorded), isIncomplete: cost.isIncomplete))
    }
  }

  /// Renews the lease until the task is cancelled, and raises `stop` as soon as the lease is lost.
  func keep(stop: StopSignal) async {
    let reader = TaskReader(connection: allocator.connection)
    while !Task.isCancelled {
      // The wait ends early if the task is cancelled.
      let pause = ContinuousClock.now + min(length / 3, .seconds(1))
      _ = try? await reader.status(of: token.task, waiting: length / 3)
      guard !Task.isCancelled else { return }
      do { try await renew(stop: stop) } catch {
        return stop.raise((error as? AttemptAborted)?.outcome ?? .halted("\(error)"))
      }
      try? await Task.sleep(until: pause)
    }
  }

  func renew(stop: StopSignal) async throws {
    do {
      // A new ID for each try: a remembered response would not prove that the lease is held now.
      _ = try await retryingHub(stop) { _ in try await allocator.renew(token, lease: length) }
    } catch SwarmError.refused {
      throw AttemptAborted(outcome: .leaseLost)
    }
  }

  /// If the lease is lost, the task's next attempt finds any landed commit by its trailer.
  func report(_ outcome: AttemptOutcome, branch: String, stop: StopSignal) async throws {
    do {
      try await retryingHub(stop) { id in
        switch outcome {
        case .landed(let commit), .alreadyLanded(let commit):
          let result: StateValue = ["commit": StateValue(commit), "branch": StateValue(branch)]
          _ = try await allocator.complete(token, result: result, id: id)
        case .needsNoChange(let reason):
          _ = try await allocator.complete(token, result: ["no_change": StateValue(reason)], id: id)
        case .failed(let reason, let mayRetry) where reportsFailure:
          let text = String(decoding: reason.harmless.utf8.prefix(HeldTask.reasonBytes), as: UTF8.self)
          _ = try await allocator.fail(token, reason: text, retry: mayRetry, id: id)
        case .blocked:
          let text = outcome.description.oneLine(bytes: .max).harmless.shortened(bytes: HeldTask.reasonBytes)
          _ = try await allocator.fail(token, reason: text, retry: false, id: id)
        case .paused, .outOfBudget, .interrupted, .halted, .failed:
          if reportsFailure { _ = try await allocator.release(token, id: id) }
        case .leaseLost: break
        }
      }
    } catch SwarmError.refused(.task) {}
  }
}
