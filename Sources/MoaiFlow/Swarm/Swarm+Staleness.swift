// A swarm that shares its journal serves only while it knows that it is current (rule §10.2, decision 0033).
//
// Every successful append confirms that, and so does asking the journal for its head. One task asks whenever there has
// been no confirmation for a while. Another releases all callers when the limit passes. Reads therefore need no round
// trip of their own.
extension Swarm {
  /// If true, calls that only read succeed even if the state is stale.
  @TaskLocal package static var allowsStaleReads = false

  /// How long a call waits for a revision that its client has seen at another hub.
  private static let replicationTimeout = Duration.milliseconds(1_500)
  /// The pause after a failed confirmation, in milliseconds.
  private static let retryPause: Int64 = 100

  /// The position of the last applied entry.
  package var cursor: Cursor { machine.cursor }

  /// The milliseconds since the state was last known to be current, if that exceeds the limit.
  package var excessiveStaleness: Int64? { step { $0.isStale ? $0.staleness : nil } }

  /// - Throws: `.notCurrent` if the state is stale, unless the task allows that.
  package func requireCurrent() throws(SwarmError) {
    guard machine.stalenessLimit != nil, step({ $0.isStale }), !Swarm.allowsStaleReads else { return }
    throw machine.stopped ?? .notCurrent
  }

  /// Waits until the state includes a revision that a client has seen at another hub.
  ///
  /// - Throws: `.notCurrent` if the revision does not arrive, and the journal cannot be reached.
  package func catchUp(to revision: Revision) async throws(SwarmError) {
    try requireCurrent()
    guard revision > machine.core.revision else { return }
    let operation = FreshnessOperation(reference: .revision(revision))
    do throws(SwarmError) {
      try await drive(operation, waiting: Swarm.replicationTimeout, clock: options.clock)
    } catch .notReached {
      // If the servers have lost acknowledged writes, the revision may never come. Failing would lock the client out.
      try await catchUp(isLinearizable: true)
    }
  }

  /// Waits until the state includes every write that any process acknowledged before this call. A read that follows is
  /// linearizable. On NATS, this costs as much as a write.
  ///
  /// - Throws: ``SwarmError/notCurrent`` if the journal cannot be reached.
  public func catchUpWithJournal() async throws(SwarmError) {
    if isShared { try await catchUp(isLinearizable: true) } else { try await refresh() }
  }

  /// Confirms the head in a task of its own, so that the caller is released if the swarm is cut off meanwhile.
  func catchUp(isLinearizable: Bool) async throws(SwarmError) {
    guard !step({ $0.isStale }) else { throw .notCurrent }
    let waiter = Waiter()
    let number = step { machine in
      machine.waitQueues.enter(
        .confirmation, wake: { false }, end: { waiter.end(.ended($0)) }, isReady: { _, _ in false })
    }
    Task {
      do throws(JournalError) {
        try await confirm(isLinearizable: isLinearizable)
        waiter.end(.woken)
      } catch {
        waiter.end(.ended(await stops(after: error) ? SwarmError(error) : .notCurrent))
      }
    }
    let ending = await waiter.ending()
    step { $0.waitQueues.leave(number, from: .confirmation) }
    switch ending {
    case .woken: return
    case .timedOut, .cancelled: throw .cancelled
    case .ended(let error): throw error
    }
  }

  /// Asks the journal for its head, and applies the entries up to it.
  private func confirm(isLinearizable: Bool) async throws(JournalError) {
    let began = options.monotonicMilliseconds()
    let head = if isLinearizable { try await journal.linearizableHead() } else { try await journal.confirmedHead() }
    while machine.core.revision < head {
      guard try await readOn() || machine.core.revision >= head else {
        throw .failed("the journal ends before its reported head, revision \(head)")
      }
    }
    step { $0.noteConfirmed(at: began) }
  }

  /// Starts the tasks that renew the confirmation and enforce the limit, which is in milliseconds.
  func monitorContact(limit: Int64) -> [Task<Void, Never>] {
    let clock = options.clock
    return [
      Task { [weak self] in
        while let pause = await self?.renewConfirmation(),
          (try? await clock.sleep(for: .milliseconds(pause))) != nil
        {}
      },
      Task { [weak self] in
        while let pause = await self?.enforce(limit), (try? await clock.sleep(for: .milliseconds(pause))) != nil {}
      },
    ]
  }

  /// Confirms the head if the last confirmation is older than the interval.
  ///
  /// - Returns: the milliseconds until the next call, or nil if the swarm has ended.
  func renewConfirmation() async -> Int64? {
    guard machine.stopped == nil, let interval = machine.confirmationInterval else { return nil }
    do throws(JournalError) {
      if step({ $0.staleness }) >= interval { try await confirm(isLinearizable: false) }
    } catch .closed {
      for task in following { task.cancel() }
      return nil
    } catch {
      if await stops(after: error) { return nil }
      if step({ $0.isStale && !exchange(&$0.contact.hasReportedCause, with: true) }) {
        machine.options.stalenessWatcher?(name, error)
      }
      return Swarm.retryPause
    }
    return max(1, interval - step { $0.staleness })
  }

  /// - Returns: the milliseconds until the next call, or nil if the swarm has ended.
  private func enforce(_ limit: Int64) -> Int64? {
    step { machine in
      machine.cutOffIfStale()
      return machine.stopped != nil ? nil : machine.isStale ? limit / 3 : limit - machine.staleness + 1
    }
  }
}
