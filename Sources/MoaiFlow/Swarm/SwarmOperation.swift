import MoaiCRDT

/// One call to a swarm, such as a claim or a list of questions, that any ``SwarmConnection`` can run.
///
/// An operation describes the call twice in one place: as a state machine that an embedded ``Swarm`` runs, and as the
/// HTTP request that a client sends to a hub. Connections run operations without knowing them, so a new operation
/// changes no connection. Both descriptions must produce the same value.
///
/// You do not create operations. Types such as ``TaskAllocator`` create them and pass them to
/// ``SwarmConnection/run(_:)``.
public struct SwarmOperation<Value: Sendable>: Sendable {
  /// A hub's decoded response.
  package struct Reply: Sendable {
    package let value: Value
    /// True if the awaited event has not happened yet, so the client should ask again while there is time.
    package var isPending = false
    /// The request that continues the wait after the first one has written something. Nil repeats the first request.
    package var followUp: RemoteRequest?
  }

  let runLocally: @Sendable (Swarm) async throws(SwarmError) -> Value
  package let request: @Sendable () throws(SwarmError) -> RemoteRequest
  package var decode: @Sendable (WireObject) throws -> Reply
  /// The value that an error response stands for, or nil if the error should be thrown.
  package var recover: @Sendable (SwarmError) -> Value? = { _ in nil }
  /// Whether an error response only means that the awaited event has not happened yet.
  package var isPending: @Sendable (SwarmError) -> Bool = { _ in false }
  /// How long the operation may wait for an event.
  package let timeout: Duration
  /// Whether the swarm takes nothing for a caller that has been cancelled.
  package let isCancellable: Bool
}

extension SwarmOperation {
  /// An operation that writes at most once under a command ID.
  ///
  /// - Parameters:
  ///   - clock: measures the timeout in an embedded swarm. Nil selects the swarm's own clock.
  ///   - local: gets `id`, or a new ID if the caller gave none.
  init<Local: LocalOperation>(
    id: CommandID?, timeout: Duration = .zero, clock: (any Clock<Duration>)? = nil,
    local: @escaping @Sendable (CommandID) throws(SwarmError) -> Local,
    request: @escaping @Sendable () throws(SwarmError) -> RemoteRequest,
    decode: @escaping @Sendable (WireObject) throws -> Value
  ) where Local.Answer == Value {
    self.init(
      runLocally: { swarm throws(SwarmError) in
        let operation = try local(id ?? swarm.options.makeCommandID())
        return try await swarm.drive(operation, waiting: timeout, clock: clock ?? swarm.options.clock)
      }, request: { () throws(SwarmError) in try request().with(id) }, decode: { Reply(value: try decode($0)) },
      timeout: timeout, isCancellable: Local.isCancellable)
  }

  /// An operation that needs no command ID.
  init<Local: LocalOperation>(
    _ local: Local, timeout: Duration = .zero, clock: (any Clock<Duration>)? = nil,
    request: @escaping @autoclosure @Sendable () -> RemoteRequest,
    decode: @escaping @Sendable (WireObject) throws -> Value
  ) where Local.Answer == Value {
    self.init(
      runLocally: { swarm throws(SwarmError) in
        try await swarm.drive(local, waiting: timeout, clock: clock ?? swarm.options.clock)
      }, request: request, decode: { Reply(value: try decode($0)) }, timeout: timeout,
      isCancellable: Local.isCancellable)
  }

  /// A read that never waits.
  static func read(
    _ request: @escaping @autoclosure @Sendable () -> RemoteRequest, as form: JSONRecord<Value>,
    _ read: @escaping @Sendable (inout SwarmMachine) throws(SwarmError) -> Value
  ) -> Self {
    Self(ReadOperation(read), request: request(), decode: { try form.read($0) })
  }

  /// Makes a client ask again until the timeout, because a hub lets one request wait for at most a minute.
  func polling(
    followUp: @escaping @Sendable (Value) -> RemoteRequest? = { _ in nil },
    while isPending: @escaping @Sendable (Value) -> Bool
  ) -> Self {
    var copy = self
    copy.decode = { [decode] fields in
      let value = try decode(fields).value
      return Reply(value: value, isPending: isPending(value), followUp: followUp(value))
    }
    return copy
  }

  /// Makes a client return nil if the hub responds that there is no such record.
  func nilIfNotFound<Record>() -> Self where Value == Record? {
    var copy = self
    copy.recover = { error in
      if case .refused(let refusal) = error, refusal.status == .notFound { .some(nil) } else { .none }
    }
    return copy
  }

  func map<Other>(_ transform: @escaping @Sendable (Value) -> Other) -> SwarmOperation<Other> {
    SwarmOperation<Other>(
      runLocally: { swarm throws(SwarmError) in transform(try await runLocally(swarm)) }, request: request,
      decode: { fields in
        let reply = try decode(fields)
        return .init(value: transform(reply.value), isPending: reply.isPending, followUp: reply.followUp)
      }, recover: { recover($0).map(transform) }, isPending: isPending, timeout: timeout, isCancellable: isCancellable)
  }
}

extension SwarmOperation where Value == Outcome {
  /// A command that the swarm plans from a ``Request``. A refusal is an outcome, not an error.
  init(
    _ command: Request, request: @escaping @Sendable () throws(SwarmError) -> RemoteRequest,
    decode: @escaping @Sendable (WireObject) throws -> Outcome
  ) {
    self.init(
      runLocally: { swarm throws(SwarmError) in try await swarm.perform(command) },
      request: { () throws(SwarmError) in try request().with(command.id) }, decode: { Reply(value: try decode($0)) },
      recover: { if case .refused(let refusal) = $0 { Outcome(revision: 0, refused: refusal) } else { nil } },
      timeout: .zero, isCancellable: false)
  }
}

extension Outcome {
  /// The result of a command that was not refused.
  func accepted() throws(SwarmError) -> Result {
    if case .refused(let refusal) = result { throw .refused(refusal) }
    return result
  }
}
