/// Reads the applied state, optionally after waiting for a condition.
///
/// A closed swarm can still be read. A swarm that stopped with an error cannot.
struct ReadOperation<Answer: Sendable>: LocalOperation {
  typealias Read = @Sendable (inout SwarmMachine) throws(SwarmError) -> Answer
  typealias Condition = @Sendable (SwarmMachine) -> WaitQueues.Key?

  private let read: Read
  private let pendingOn: Condition

  /// - Parameter pendingOn: returns the queue to wait in, or nil once the read should happen. After the timeout, the
  ///   read happens in any case.
  init(pendingOn: @escaping Condition = { _ in nil }, _ read: @escaping Read) {
    (self.pendingOn, self.read) = (pendingOn, read)
  }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<Answer>
  {
    if let error = swarm.stopped, error != .closed { throw error }
    let mayWait = if case .timedOut = event { false } else { swarm.stopped == nil }
    if mayWait, let key = pendingOn(swarm) { return .wait(.init(key: key)) }
    return .done(try read(&swarm))
  }
}
