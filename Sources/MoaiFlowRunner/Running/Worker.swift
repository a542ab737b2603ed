import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// A slot, and the agent that holds its task and its landing lock in the swarm.
///
/// Each worker has a new random name, so a restarted runner never inherits a lease, and no hook of a coding agent can
/// release one. If the process dies or stalls, its heartbeats stop and the hub frees the lock.
final class Worker: Sendable {
  let slot: Slot
  let agent: AgentID
  let connection: any SwarmConnection
  let project: RunnerProject
  private let heartbeats: Task<Void, Never>

  /// - Parameter capability: the name of the agent that works in this slot.
  init(
    in project: RunnerProject, slots: ClosedRange<Int> = SlotFolder.clones, capability: String? = nil,
    connection: any SwarmConnection, stop: StopSignal
  )
    async throws
  {
    let slot = try project.slots.acquire(among: slots)
    await Worker.recover(slot, in: project, connection: connection)
    let agent = try AgentID("\(project.settings.namePrefix)-\(slot.mark.prefix(6))-\(slot.number)")
    try slot.recordOwner(agent)
    let presence = AgentPresence(connection: connection, agent: agent)
    // The hub declares an agent failed after three intervals of silence.
    let interval = project.settings.lease / 3
    let profile = AgentProfile.Change(
      capabilities: Set(project.settings.capabilities + (capability.map { [$0] } ?? [])).sorted(),
      heartbeatInterval: interval.milliseconds,
      metadata: AgentProfile.ephemeralMetadata)
    _ = try await retryingHub(stop) { try await presence.register(profile, id: $0) }
    (self.slot, self.agent, self.connection, self.project) = (slot, agent, connection, project)
    heartbeats = Task {
      while (try? await Task.sleep(for: min(interval / 3, .seconds(3)))) != nil {
        do throws(SwarmError) { _ = try await presence.heartbeat() } catch {
          // The hub retires an ephemeral agent that has stalled.
          if case .refused(.agent(.unknown)) = error, !Task.isCancelled { _ = try? await presence.register(profile) }
        }
      }
    }
  }

  deinit { heartbeats.cancel() }

  var tasks: TaskAllocator { TaskAllocator(connection: connection, agent: agent) }

  func leave() async {
    heartbeats.cancel()
    await heartbeats.value
    await Worker.recover(slot, in: project, connection: connection)
  }

  /// Cleans up after the project's runners that have crashed.
  static func recoverAbandonedSlots(of project: RunnerProject, connection: any SwarmConnection, progress: RunProgress)
    async
  {
    for slot in project.slots.acquireAbandoned() {
      let record = WorkFolder(in: slot, of: project).record
      await recover(slot, in: project, connection: connection)
      if let record {
        progress.note(
          "Cleaned up after a runner that crashed during '\(record.title)'. Any work is in 'moai-flow runs saved'.")
      }
    }
  }

  /// Cleans up after a slot's last owner: kills its processes, saves its work, and frees its task and lock.
  ///
  /// The slot's lock proves that the owner is gone, so its task need not wait for the lease to expire.
  private static func recover(_ slot: Slot, in project: RunnerProject, connection: any SwarmConnection) async {
    guard let owner = slot.owner else { return }
    let folder = WorkFolder(in: slot, of: project)
    _ = try? await onThread {
      Descendants.killAbandoned(in: slot, mark: owner.mark)
      try folder.saveLeftovers()
      SlotRefs(slot: slot, project: project).deleteAll()
    }
    if let status = try? await HeartbeatMonitor(connection: connection).status(of: owner.agent.description) {
      let tasks = TaskAllocator(connection: connection, agent: owner.agent)
      for lease in status.leases { _ = try? await tasks.release(lease.token) }
      try? await AgentPresence(connection: connection, agent: owner.agent).unregister()
    }
    if folder.record == nil { slot.removeOwner() }
  }
}

extension WorkFolder {
  func saveLeftovers() throws {
    // If git cannot store the work, the folder has been kept, and the slot is usable again.
    do { _ = try save(note: "the runner crashed") } catch is AttemptAborted {}
    close()
  }
}
