import Synchronization

/// Several hubs may serve one swarm from the same journal. They apply the same entries, so they have the same state at
/// each revision.
extension Swarm {
  /// How long a hub waits for peers to reply. Raising it delays the first write after an outage.
  private static let peerTimeout = Duration.milliseconds(300)

  /// Starts the tasks that follow other hubs' entries and gossip, until they are cancelled or the swarm is gone.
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
          // The message may come from a newer version.
          guard let message = try? GossipMessage(decoding: bytes) else { continue }
          if case .sync(.result(let key, let revision, let excluded)) = message {
            // Reading the key may be slow, and must not delay other messages.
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

  /// The revision after which to wait for entries. Nil if the swarm has stopped.
  private var followed: Revision? { machine.stopped == nil ? machine.core.revision : nil }

  private func readOnAsFollower(after revision: Revision) async {
    // The new entry may be this hub's own and already applied. Reading anyway would cost one engine request per write.
    guard machine.core.revision == revision else { return }
    do throws(JournalError) { _ = try await readOn() } catch {
      if case .corrupt = error { step { $0.stop(SwarmError(error)) } }
      if case .noSuchSwarm = error {
        gone.store(true, ordering: .releasing)
        // Close the coordinator first, so that agents learn that the swarm has ended, and not only their sessions.
        await coordinator.close()
        step { machine in
          machine.endAllWaits(nil)
          machine.stop(SwarmError(error))
        }
        try? await close()
        return
      }
      // Writers will report any other error. Retry soon.
      try? await options.clock.sleep(for: .milliseconds(100))
    }
  }

  /// Reads to the end of the journal if other hubs may have written to it.
  ///
  /// - Parameter known: the revision at which the caller failed. The follower task may have advanced since.
  /// - Returns: whether there are entries after `known`.
  @inline(never)  // Tools/async-frames
  func catchesUp(after known: Revision) async -> Bool {
    guard journal.neighbours != nil, machine.stopped == nil else { return false }
    do throws(JournalError) { while try await readOn() {} } catch { return false }
    return machine.core.revision > known
  }

  /// Asks the journal whether another hub has deleted the swarm, because the notification may lag.
  package func hasGone() async -> Bool {
    guard journal.neighbours != nil, !isGone else { return isGone }
    do throws(JournalError) { _ = try await journal.checkpoint() } catch {
      if case .noSuchSwarm = error { gone.store(true, ordering: .releasing) }
    }
    return isGone
  }

  /// Runs a step. If its error may be caused by replication lag, catches up and runs it once more (rule §5.3).
  func retryingAfterCatchUp<Result>(
    _ body: (inout SwarmMachine) throws(SwarmError) -> Result
  ) async throws(SwarmError) -> Result {
    do throws(SwarmError) { return try step(body) } catch {
      guard error.mayBeCausedByLag, await catchesUp(after: machine.core.revision) else { throw error }
      if let stopped = machine.stopped { throw stopped }
    }
    return try step(body)
  }

  /// Reports this hub's revision to the other hubs.
  package func tellPlace(as id: String, _ name: String) {
    let place = HubProgress(id: id, name: name, revision: machine.core.revision)
    elsewhere?.isHub.store(true, ordering: .relaxed)
    journal.neighbours?.send(GossipMessage.place(place).encoded())
  }

  /// The other hubs' progress, with the age of each report in milliseconds.
  package var otherHubs: [(place: HubProgress, silence: Int64)] { step { $0.otherHubs.all(at: $0.instant.monotonic) } }

  /// Whether another hub serves the swarm.
  func hasPeer() async -> Bool {
    guard let neighbours = journal.neighbours else { return false }
    let discovery = PeerDiscovery(since: options.monotonicMilliseconds())
    neighbours.send(GossipMessage.ping.encoded())
    return (try? await drive(discovery, waiting: Swarm.peerTimeout, clock: options.clock)) ?? false
  }
}

extension SwarmError {
  /// Whether the error may only mean that this process has not yet applied another hub's entries.
  var mayBeCausedByLag: Bool {
    switch self {
    case .futureRevision: true
    case .refused(let refusal): refusal.status == .notFound
    default: false
    }
  }
}
