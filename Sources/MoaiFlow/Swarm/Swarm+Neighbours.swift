import Synchronization

/// Several hubs may serve one swarm, each with this swarm open on the same log: all apply the same entries, and so all are at the same
/// state at each revision.
extension Swarm {
  /// How long a hub waits for others to say that they are there. Raising it delays the first write after an outage.
  private static let peerTimeout = Duration.milliseconds(300)

  /// Follows what others write and say, until it is cancelled or the swarm has gone.
  func follow(_ neighbours: any Neighbours) -> [Task<Void, Never>] {
    let (journal, messages, elsewhere) = (journal, neighbours.messages(), elsewhere)
    return [
      Task { [weak self] in
        while !Task.isCancelled, let revision = await self?.followed {
          do throws(JournalError) { try await journal.wait(after: revision) } catch { return }
          await self?.readOnAsFollower(after: revision)
        }
      },
      Task { [weak self] in
        for await bytes in messages {
          // What a newer version says, an older one need not understand.
          guard let message = try? GossipMessage(decoding: bytes) else { continue }
          if case .sync(.result(let key, let revision, let excluded)) = message {
            // To read the key may take a while, and other messages do not wait for it.
            Task { await self?.tellResult(of: key, at: revision ?? 0, excluding: excluded) }
          } else if case .sync(let sync) = message {
            await elsewhere?.take(sync)
          } else if let answer = await self?.take(message) {
            neighbours.send(answer.encoded())
          }
        }
      },
    ]
  }

  private func take(_ message: GossipMessage) -> GossipMessage? { step { $0.take(message) } }

  /// Behind what others write is waited for; nil: the swarm has stopped.
  private var followed: Revision? { machine.stopped == nil ? machine.core.revision : nil }

  private func readOnAsFollower(after revision: Revision) async {
    // What came may be this hub's own, and applied already. To ask for more would cost the engine a question for each write.
    guard machine.core.revision == revision else { return }
    do throws(JournalError) { _ = try await readOn() } catch {
      if case .corrupt = error { step { $0.stop(SwarmError(error)) } }
      if case .noSuchSwarm = error {
        gone.store(true, ordering: .releasing)
        // First, so that agents hear that the swarm has ended, and not their sessions alone.
        await coordinator.close()
        step { machine in
          machine.dismissEverybody(nil)
          machine.stop(SwarmError(error))
        }
        try? await close()
        return
      }
      // Whatever else it is: who writes will meet it, too, and the journal is asked again soon.
      try? await options.clock.sleep(for: .milliseconds(100))
    }
  }

  /// Reads on, if another hub may have written what is not known here.
  ///
  /// - Parameter known: the last revision when that was missed. Who follows the journal may have come further since.
  /// - Returns: whether anything has come after it.
  @inline(never)  // Tools/async-frames
  func catchesUp(after known: Revision) async -> Bool {
    guard journal.neighbours != nil, machine.stopped == nil else { return false }
    do throws(JournalError) { while try await readOn() {} } catch { return false }
    return machine.core.revision > known
  }

  /// Whether another hub has deleted the swarm, of which this one may hear only in a moment.
  package func hasGone() async -> Bool {
    guard journal.neighbours != nil, !isGone else { return isGone }
    do throws(JournalError) { _ = try await journal.checkpoint() } catch {
      if case .noSuchSwarm = error { gone.store(true, ordering: .releasing) }
    }
    return isGone
  }

  /// Does a step, and once more if it failed for the lack of what another hub may have written meanwhile (rule §5.3).
  func retryingAfterCatchUp<Result>(
    _ body: (inout SwarmMachine) throws(SwarmError) -> Result
  ) async throws(SwarmError) -> Result {
    do throws(SwarmError) { return try step(body) } catch {
      guard error.mayBeCausedByLag, await catchesUp(after: machine.core.revision) else { throw error }
      if let stopped = machine.stopped { throw stopped }
    }
    return try step(body)
  }

  /// Tells the other hubs how far this one has come.
  package func tellPlace(as id: String, _ name: String) {
    let place = HubProgress(id: id, name: name, revision: machine.core.revision)
    elsewhere?.isHub.store(true, ordering: .relaxed)
    journal.neighbours?.send(GossipMessage.place(place).encoded())
  }

  /// How far the other hubs had come, and how many milliseconds ago they said so.
  package var otherHubs: [(place: HubProgress, silence: Int64)] { step { $0.otherHubs.all(at: $0.instant.monotonic) } }

  /// Whether another hub serves the swarm.
  func hasPeer() async -> Bool {
    guard let neighbours = journal.neighbours else { return false }
    let discovery = PeerDiscovery(since: options.monotonicMilliseconds())
    neighbours.send(GossipMessage.isAnybodyThere.encoded())
    return (try? await drive(discovery, waiting: Swarm.peerTimeout, clock: options.clock)) ?? false
  }
}

extension SwarmError {
  /// Whether it may only say that this process has not applied yet what it is about.
  var mayBeCausedByLag: Bool {
    switch self {
    case .futureRevision: true
    case .refused(let refusal): refusal.status == .notFound
    default: false
    }
  }
}
