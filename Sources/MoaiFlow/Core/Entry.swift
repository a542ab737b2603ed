import MoaiCRDT

/// A record of the journal: an action, with its author and its command ID.
///
/// The engine adds the revision and the time of the append. The entry holds everything that applying it needs, so every
/// hub and every replay gets the same result.
package struct Entry: Sendable, Hashable {
  package let author: AgentID
  /// The host that acted for the author, if any.
  package let via: AgentID?
  package let id: CommandID
  /// A hash of the submitted request. Reusing a command ID for another request is the caller's error.
  package let requestHash: UInt64
  package let action: Action
  /// Selects the rules by which the entry applies, so that later changes to the rules cannot change a replay.
  package private(set) var version: UInt64
  /// The writer's estimate of journal time when it accepted the command. Only hubs that share a journal set it.
  package var sentAt: Int64?
  /// Set if the writer saw an empty journal. As the first entry, it gives the swarm the size limit of 8 MiB (rule §2.1).
  package var startsLargeSwarm = false
  /// Set if the entry writes a key that can expire. A write that changes nothing then renews the key too (rule §4.1).
  package var renewsKeys = false

  /// Why the agent failed, in an entry that declares a failure. Nil in the entries of earlier releases.
  package var failureCause: FailureCause?

  /// The entry's command. A recorded conflict appears as a write that changes nothing, and a command about copies as a
  /// tick.
  package var command: Command { action.releasedCommand }

  package init(author: AgentID, via: AgentID? = nil, id: CommandID, requestHash: UInt64, command: Command) {
    self.init(
      author: author, via: via, id: id, requestHash: requestHash, command: command, version: command.version)
  }

  init(
    author: AgentID, via: AgentID? = nil, id: CommandID, requestHash: UInt64, command: Command, version: UInt64
  ) {
    self.init(
      author: author, via: via, id: id, requestHash: requestHash,
      action: Action(command, by: author, version: version), version: version)
  }

  /// - Parameter version: nil selects the oldest version that can express the action.
  init(
    author: AgentID, via: AgentID? = nil, id: CommandID, requestHash: UInt64, action: Action, version: UInt64? = nil
  ) {
    self.author = author
    self.via = via
    self.id = id
    self.requestHash = requestHash
    self.action = action
    self.version = version ?? action.version
  }
}

// MARK: - Rules

extension Entry {
  var rules: EntryRules { EntryRules(version: version) }

  /// The records that the entry removes, in addition to the history.
  package var release: HorizonRelease {
    if case .erasure(let erasure) = action { return erasure.release }
    return command.movesHorizon ? HorizonRelease(rawValue: version) ?? .nothing : .nothing
  }

  /// Whether an offline replica's removal also covers writes that reach the journal later (rule §5.6).
  package var removesAhead: Bool { version >= 1 && command.removesAhead }

  /// Whether a resumption also extends reservations (rule §9.5).
  package var prolongsReservations: Bool { version == 1 && command.resumes }

  /// Whether the entry applies the rules for long-lived task lists and short-lived agents (rules §7.8, §9.2, §9.6).
  ///
  /// A claim uses the swarm's aging setting, an edited task keeps its place, a broadcast skips a failed agent whose mailbox
  /// is full, and an ephemeral agent that leaves or fails loses its assigned tasks.
  package var followsSessionRules: Bool { rules.contains(.sessions) }

  /// Whether the entry applies the corrected rules for oversized values, replies and offline deletions (rules §4.8,
  /// §4.12, §9.6). Earlier entries must replay with the original rules.
  package var followsCorrectedRules: Bool { rules.contains(.corrections) }

  /// The same entry under the corrected rules. Its command must write keys.
  func followingCorrectedRules() -> Entry {
    var entry = self
    entry.version = max(version, Entry.sessionRulesVersion)
    return entry
  }

  /// Whether the entry applies the rules for workers (rules §9.16, §9.19, §9.20).
  ///
  /// A completion or cancellation expires tasks by the swarm's settings. Callers choose this version for a prune that
  /// includes dead tasks, and for a claim that keeps the files of the agent's own tasks separate.
  package var followsWorkerRules: Bool { rules.contains(.workers) }

  func followingWorkerRules(if isWanted: Bool) -> Entry {
    var entry = self
    if isWanted { entry.version = max(version, Entry.workerRulesVersion) }
    return entry
  }

  /// Whether the entry can have patches and ``WriteTerms`` (rules §4.14, §4.17).
  package var followsDocumentRules: Bool { rules.contains(.documents) }

  /// The same entry with another action, under the rules for documents.
  func planned(as action: Action) -> Entry {
    Entry(
      author: author, via: via, id: id, requestHash: requestHash, action: action,
      version: max(version, action.version, Entry.documentRulesVersion))
  }

  /// Whether the entry can be about copies, and its outcome lists every kind of lost edit (rules §4.18, §5.9).
  package var followsCopyRules: Bool { rules.contains(.copies) }

  /// The same entry under the rules for copies, if it has a write with a base. Only such a write can be concurrent.
  func reportingLosses() -> Entry {
    guard command.delta != nil || command.writesThatMayBeDocuments?.contains(where: { $0.base != nil }) == true else {
      return self
    }
    var entry = self
    entry.version = max(version, Entry.copyRulesVersion)
    return entry
  }

  /// Whether the entry adds tasks and gives them numbers (rule §9.15).
  var numbersTasks: Bool { followsSessionRules && command.addsTasks }

  /// Whether a hub wrote the entry to retire an agent (rule §7.8).
  package var retiresAgent: Bool {
    if case .agent(.unregister) = command { followsSessionRules && author == .journal } else { false }
  }
}

extension Command {
  var movesHorizon: Bool { if case .journal(.trim) = self { true } else { false } }
  var resumes: Bool { if case .journal(.resumed) = self { true } else { false } }
}
