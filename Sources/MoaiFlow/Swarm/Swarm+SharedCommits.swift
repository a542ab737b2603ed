// Runs several calls of one agent so that their entries share a commit.
extension Swarm {
  private typealias Queued = Promise<Result<Aftermath, SwarmError>>

  /// Performs independent requests, and returns their results in order.
  package nonisolated func perform(each requests: [Request]) async -> [Result<Outcome, SwarmError>] {
    await results(of: requests, await queue(requests, then: nil).requests)
  }

  /// Performs independent requests, and then a claim that does not wait.
  nonisolated func perform(each requests: [Request], then claim: ClaimOperation) async -> (
    outcomes: [Result<Outcome, SwarmError>], leases: Result<[Lease], SwarmError>
  ) {
    let queued = await queue(requests, then: claim)
    let outcomes = await results(of: requests, queued.requests)
    // Without an entry, the claim looks again, because the requests may have made a task ready.
    var next = (claim: claim, event: OperationEvent.begun)
    if let (started, promise) = queued.claim {
      switch await promise.value {
      case .success(let aftermath): next = (started, .applied(aftermath))
      case .failure(let error): next = (started, .failed(error))
      }
    }
    do throws(SwarmError) { return (outcomes, .success(try await drive(next.claim, from: next.event))) } catch {
      return (outcomes, .failure(error))
    }
  }

  /// Takes the first step of each call without suspending, so that no batch can begin between them.
  private func queue(_ requests: [Request], then claim: ClaimOperation?) async -> (
    requests: [Queued?], claim: (ClaimOperation, Queued)?
  ) {
    guard (try? requireCurrent()) != nil else { return (requests.map { _ in nil }, nil) }
    for author in Set(requests.map(\.author)).sorted() { await hearReader(author) }
    return await commitIfIdle {
      let queued = requests.map { request -> Queued? in
        guard request.question == nil else { return nil }
        var operation = RequestOperation(request, id: request.id ?? options.makeCommandID())
        return queueFirstEntry(of: &operation)
      }
      guard var claim, !Task.isCancelled, let promise = queueFirstEntry(of: &claim) else { return (queued, nil) }
      return (queued, (claim, promise))
    }
  }

  private func queueFirstEntry(of operation: inout some LocalOperation) -> Queued? {
    guard machine.stopped == nil, case .append(let entry, let readsBack)? = try? advance(&operation, .begun) else {
      return nil
    }
    return enqueue(entry, readsBack: readsBack)
  }

  /// A request that queued no entry is a retry, was rejected, or has values to read, merge or validate. It runs again
  /// by itself, because that also checks whether this hub lags behind the journal.
  private nonisolated func results(of requests: [Request], _ queued: [Queued?]) async -> [Result<Outcome, SwarmError>] {
    var results: [Result<Outcome, SwarmError>] = []
    results.reserveCapacity(requests.count)
    for (request, promise) in zip(requests, queued) {
      switch await promise?.value.map(Attempt.init) {
      case .success(.decided(let aftermath)): results.append(.success(aftermath.outcome))
      case .failure(let error): results.append(.failure(error))
      case .success(.needsPlan), nil:
        do throws(SwarmError) { results.append(.success(try await perform(request))) } catch {
          results.append(.failure(error))
        }
      }
    }
    return results
  }
}
