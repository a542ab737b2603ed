/// Reports a stopping hub as unreachable, so that a worker waits for its restart. `.closed` then always means that an
/// embedded swarm has closed for good.
struct WorkerConnection: ForwardingConnection {
  let base: any SwarmConnection

  func run<Value>(_ operation: SwarmOperation<Value>) async throws(SwarmError) -> Value {
    let result = await RefusedToken.$isAwaited.withValue(true) { () -> Result<Value, SwarmError> in
      do throws(SwarmError) { return .success(try await base.run(operation)) } catch { return .failure(error) }
    }
    do { return try result.get() } catch {
      guard error == .closed, await !isEmbedded() else { throw error }
      throw .unreachable("the hub is shutting down")
    }
  }

  /// Runs an operation that cannot be sent to a hub. Unlike a cast, this sees through a program's own wrappers.
  private func isEmbedded() async -> Bool {
    let probe = SwarmOperation<Bool>(
      runLocally: { _ in true }, request: { () throws(SwarmError) in throw .closed },
      decode: { _ in .init(value: false) },
      timeout: .zero, isCancellable: false)
    return (try? await base.run(probe)) ?? false
  }
}
