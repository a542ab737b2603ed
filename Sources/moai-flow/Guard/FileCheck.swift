import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// Checks changes to files against one swarm's reservations, and reserves the files that it allows.
struct FileCheck {
  /// The most edit reservations that one agent has. A swarm's reservations are limited, and others need theirs.
  private static let editLimit = 100

  let target: TargetOptions
  let identity: SessionIdentity
  let policy: GuardPolicy

  /// The swarm and its reservations. Nil if there is no swarm to ask.
  func load() async throws -> (swarm: HookSwarm, reserved: ReservedFiles)? {
    guard let swarm = try await HookSwarm(target) else { return nil }
    let strangers = try agentsOfOtherProjects()
    let reservations = try await swarm.reservations().filter {
      !strangers.contains($0.agent) && (policy.editHold != nil || !EditReservation.isOne($0))
    }
    return (swarm, ReservedFiles(reservations, writers: identity.writers))
  }

  var refusalWithoutSwarm: String? {
    policy.refusal(ofUnchecked: "no hub is reachable, and the data folder has no swarm")
  }

  /// The reason to refuse edits of these files, or nil to allow them.
  func refusal(ofEdits files: [ProjectFile]) async throws -> String? {
    do {
      guard let (swarm, reserved) = try await load() else { return refusalWithoutSwarm }
      return try await refusal(ofEdits: files, reserved, in: swarm)
    } catch {
      let failure = Failure(error)
      guard failure.status != .usage else { throw failure }
      return policy.refusal(ofUnchecked: failure.message)
    }
  }

  func refusal(ofEdits files: [ProjectFile], _ reserved: ReservedFiles, in swarm: HookSwarm) async throws -> String? {
    if let conflict = files.lazy.compactMap({ reserved.conflict(over: $0) }).first {
      await record(conflict, in: swarm)
      return conflict.refusal
    }
    do {
      if let hold = policy.hold, let agent = identity.agent {
        try await swarm.use { try await reserve(files, for: hold, as: agent, reserved, in: $0) }
      } else if let hold = policy.editHold, let editor = identity.editor, swarm.isQuick {
        try await reserveEdits(
          of: files.filter { reserved.ownReservation(of: $0) == nil }, for: hold, as: editor, reserved, in: swarm)
      }
    } catch SwarmError.refused(.reservation(.taken(let taken))) {
      // Another session was faster.
      guard let now = try await load()?.reserved else { return nil }
      let conflict = files.lazy.compactMap { now.conflict(over: $0) }.first
      if let conflict { await record(conflict, in: swarm) }
      let isOwn = identity.writers.contains(taken.agent)
      return try conflict?.refusal
        ?? (isOwn || agentsOfOtherProjects().contains(taken.agent)
          ? nil : "\(taken.agent) has just reserved a file; try again")
    }
    return nil
  }

  /// Puts a refusal into the log. The refusal must not depend on that, so errors are ignored.
  func record(_ conflict: ReservedFiles.Conflict, in swarm: HookSwarm) async {
    guard swarm.isQuick, let agent = identity.editor ?? identity.agent, let pattern = try? conflict.file.pattern()
    else { return }
    let request =
      conflict.isEdit
      ? ReservationRequest(names: [EditReservation.name(of: conflict.file)]) : ReservationRequest(files: [pattern])
    try? await swarm.use { try await ReservationKeeper(connection: $0, agent: agent).recordConflict(over: request) }
  }

  private func reserve(
    _ files: [ProjectFile], for hold: Int64, as agent: AgentID, _ reserved: ReservedFiles, in swarm: any SwarmConnection
  ) async throws {
    for file in Set(files).sorted(by: { $0.name < $1.name }) {
      if let own = reserved.ownReservation(of: file) {
        if own.expiresAt == nil || own.request.lease != nil { continue }
        if try await swarm.renew(own, milliseconds: max(hold, own.request.milliseconds ?? 0)) { continue }
      }
      let request = ReservationRequest(files: [try file.pattern()], purpose: "an edit", milliseconds: hold)
      _ = try await ReservationKeeper(connection: swarm, agent: agent).reserve(request)
    }
  }

  private func reserveEdits(
    of files: [ProjectFile], for hold: Int64, as editor: AgentID, _ reserved: ReservedFiles, in swarm: HookSwarm
  ) async throws {
    var missing = Set(files.map(EditReservation.name))
    let own = reserved.own.filter(EditReservation.isOne)
    // Renewing on every edit would cost a disk flush each time.
    let soon = Int64(Date.now.timeIntervalSince1970 * 1_000) + hold - hold / 10
    for reservation in own where reservation.request.names.contains(where: missing.contains) {
      let isFresh = reservation.expiresAt ?? .max > soon
      if try await isFresh ? true : swarm.use({ try await $0.renew(reservation, milliseconds: hold) }) {
        missing.subtract(reservation.request.names)
      }
    }
    guard !missing.isEmpty else { return }
    let requests = EditReservation.requests(for: missing.sorted(), milliseconds: hold).prefix(FileCheck.editLimit)
    let oldest = own.sorted { $0.expiresAt ?? 0 < $1.expiresAt ?? 0 }.dropLast(FileCheck.editLimit - requests.count)
    try await swarm.use { connection in
      try await connection.release(Array(oldest))
      for request in requests {
        _ = try await ReservationKeeper(connection: connection, agent: editor).reserve(request)
      }
    }
  }

  /// In a per-user swarm, agents of different projects mean different files by the same name.
  private func agentsOfOtherProjects() throws(Failure) -> Set<AgentID> {
    guard let root = target.projectRoot, try target.hubURL() == nil,
      let folder = FileKind.real(try target.namedFolder()),
      Project.isSharedByProjects(folder, ProcessInfo.processInfo.environment)
    else { return [] }
    let own = Project.identity(of: root)
    let others = try target.sessionRegistry().servers.filter {
      $0.project.map { !Project.areRelated($0, own) } ?? false
    }
    return Set(others.map(\.agent))
  }
}
