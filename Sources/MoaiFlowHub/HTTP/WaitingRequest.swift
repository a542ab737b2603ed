import MoaiFlow
import ServiceLifecycle

/// Lets the hub's registry of waits cancel a waiting request.
private struct Wait: WakeableMailbox {
  let cancel: @Sendable () -> Void

  func poke() {}
  func end(_ error: SwarmError?) { cancel() }
}

extension HubRequest {
  /// Runs an operation that may wait up to `limit` for an event. It is cancelled, and takes nothing, if the hub shuts
  /// down, the client disconnects, or the caller's token is revoked or expires.
  ///
  /// - Throws: 401 if the token became invalid meanwhile, or 404 if the swarm was deleted.
  func waiting<Result: Sendable>(
    upTo limit: Duration, in swarm: SwarmName, of hub: HubContext, _ body: @escaping @Sendable () async throws -> Result
  ) async throws -> Result {
    guard limit > .zero else { return try await body() }
    let task = Task { try await Swarm.$treatsCancellationAsTimeout.withValue(true) { try await body() } }
    let cancel: @Sendable () -> Void = { task.cancel() }
    guard let number = hub.waits.add(Wait(cancel: cancel), of: caller) else {
      cancel()
      throw Problem(SwarmError.closed)
    }
    client.onDisconnect(cancel)
    let outcome = await withTaskCancellationHandler {
      await withGracefulShutdownHandler {
        await task.result
      } onGracefulShutdown: {
        cancel()
      }
    } onCancel: {
      cancel()
    }
    client.forgetCallback()
    let end = hub.waits.end(of: number, orElse: hub.swarms.end(of: swarm))
    hub.waits.remove(number)
    // Clients recognize the last four words, and repeat the wait with a new token.
    if end == .revoked || end == .expired {
      throw Problem.unauthorized("the token was revoked or has expired while the request waited")
    }
    do {
      return try outcome.get()
    } catch is CancellationError {
      throw Problem(SwarmError.closed)
    } catch SwarmError.closed where end == .deleted {
      throw Problem(JournalError.noSuchSwarm(swarm))
    }
  }
}
