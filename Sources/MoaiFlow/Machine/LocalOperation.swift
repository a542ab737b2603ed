/// Something that a caller wants of a swarm, in steps.
///
/// Each step looks at the swarm, changes what needs no entry, and says what must have happened before the next one. So what a facet
/// does for its callers is a value that needs neither tasks nor clocks; ``Swarm/run(_:waiting:clock:)`` does the waiting for all.
package protocol LocalOperation: Sendable {
  associatedtype Answer: Sendable

  /// Who asks. It is heard by that; if it was declared failed, its recovery is applied before the first step (rule §7.4).
  var agent: AgentID? { get }
  /// Whether nothing may be begun for a caller that has gone.
  static var isCancellable: Bool { get }
  /// Whether it waits only for what becomes of something that it has written: its caller hears of that, also if he is cancelled.
  static var hasWritten: Bool { get }
  /// Whether it writes nothing: then no writer waits while it reads.
  var isQuestion: Bool { get }

  mutating func step(_ news: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<Answer>

  /// Reads what the last step found missing.
  mutating func read(_ journal: ReplayableJournal) async throws(SwarmError)

  /// What is answered once the entry is applied, if that needs no look at the swarm; nil: it needs another step.
  func answer(after aftermath: Aftermath) -> Answer?

  /// Whether an error may only say that this process has not applied yet what the errand is about.
  func mayBeCausedByLag(at error: SwarmError) -> Bool
}

extension LocalOperation {
  package var agent: AgentID? { nil }
  package static var isCancellable: Bool { false }
  package static var hasWritten: Bool { false }
  package var isQuestion: Bool { false }
  package mutating func read(_ journal: ReplayableJournal) async throws(SwarmError) {}
  package func answer(after aftermath: Aftermath) -> Answer? { nil }
  package func mayBeCausedByLag(at error: SwarmError) -> Bool { error.mayBeCausedByLag }
}

/// What has happened since the step before.
package enum OperationEvent: Sendable {
  case begun
  /// The entry that it asked for is applied.
  case applied(Aftermath)
  /// The entry is not in the journal, or that is not known.
  case failed(SwarmError)
  /// ``LocalOperation/read(_:)`` has returned.
  case read
  /// What it waits for may have come.
  case woken
  /// The time is over before it was woken, or the caller has gone and is answered as if it were.
  case timedOut
  /// The caller has gone, or there is no room for it to wait, and may have been woken in place of others.
  case abandoned
}

/// What has to happen before the next step.
package enum OperationStep<Answer: Sendable>: Sendable {
  case done(Answer)
  /// The answer is in the journal.
  case find(@Sendable (ReplayableJournal) async throws(SwarmError) -> Answer)
  /// The entry must be applied. `readsBack`: whether the answer shows what it left.
  case append(Entry, readsBack: Bool = false)
  case read
  case wait(WaitCondition)
}

/// What an errand waits for.
package struct WaitCondition: Sendable {
  let key: WaitQueues.Key
  /// When to look again although nothing has happened, by the time of the journal.
  var until: Int64?
  /// Whether there may be something for this caller.
  var isReady: @Sendable (inout SwarmState, Int64) -> Bool = { _, _ in true }
}
