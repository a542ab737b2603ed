public import MoaiCRDT

/// One command on its way through the journal: who asks, under which id, for what.
///
/// The engine adds the revision and the time of the append. Everything that applying needs is in the entry, so that
/// every hub and every replay comes to the same result.
public struct Entry: Sendable, Hashable {
  public let author: AgentID
  /// The host that acted for the author, where one did.
  public let via: AgentID?
  public let id: CommandID
  /// A hash of the request as it was submitted: the same id with another request is a caller's error.
  public let requestHash: UInt64
  public let command: Command
  /// By which of its rules the command applies: each kind counts its own. So an entry does at every replay what it did when it was
  /// written, whatever came later.
  package private(set) var version: UInt64
  /// The writer's estimate of journal time when it accepted the command. Only hubs that share a journal set it.
  package var sentAt: Int64?

  /// Why the agent failed, in an entry that declares a failure. Nil in the entries of earlier releases.
  package var failureCause: FailureCause?

  /// Set in an entry that keeps or settles a refused document write, or that is about copies.
  private var boxedEnvelope: Boxed<DocumentEnvelope>?

  public init(author: AgentID, via: AgentID? = nil, id: CommandID, requestHash: UInt64, command: Command) {
    self.init(
      author: author, via: via, id: id, requestHash: requestHash, command: command, version: command.version)
  }

  init(
    author: AgentID, via: AgentID? = nil, id: CommandID, requestHash: UInt64, command: Command, version: UInt64
  ) {
    self.author = author
    self.via = via
    self.id = id
    self.requestHash = requestHash
    self.command = command
    self.version = version
  }

  var rules: EntryRules { EntryRules(version: version) }

  /// What it lets go of, beside the history.
  package var release: HorizonRelease {
    command.movesHorizon ? HorizonRelease(rawValue: version) ?? .nothing : .nothing
  }

  /// Whether what an offline replica removes is gone as well where the journal gets it only later (rule §5.6).
  package var removesAhead: Bool { version >= 1 && command.removesAhead }

  /// Whether reservations go on, too, that nobody could renew (rule §9.5).
  package var prolongsReservations: Bool { version == 1 && command.resumes }

  /// Whether the entry applies the rules for long-lived task lists and short-lived agents (rules §7.8, §9.2, §9.6).
  ///
  /// A claim uses the swarm's aging setting, an edited task keeps its place, a broadcast skips a failed agent whose mailbox
  /// is full, and an ephemeral agent that leaves or fails loses its assigned tasks.
  package var followsSessionRules: Bool { rules.contains(.sessions) }

  /// The first version that release 80292beb reports as written by a newer program. It would report 1 or 2 as damage.
  package static let sessionRulesVersion: UInt64 = 3

  /// Whether the entry applies the corrected rules for oversized values, replies and offline deletions (rules §4.8,
  /// §4.12, §9.6). Earlier entries must replay with the original rules.
  package var followsCorrectedRules: Bool { rules.contains(.corrections) }

  /// The same entry under the corrected rules. Its command must write keys.
  func followingCorrectedRules() -> Entry {
    var entry = self
    entry.version = max(version, Entry.sessionRulesVersion)
    return entry
  }

  /// The first version that release cd6175dc reports as written by a newer program. Version 4 marks ``sentAt``.
  package static let workerRulesVersion: UInt64 = 5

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

  /// The first version that release 66b4355b reports as written by a newer program.
  package static let documentRulesVersion: UInt64 = 6

  /// Whether the entry can have patches and an ``envelope`` (rules §4.14, §4.17).
  package var followsDocumentRules: Bool { rules.contains(.documents) }

  package var envelope: DocumentEnvelope? { boxedEnvelope?.value }

  /// The same entry under the rules for documents.
  func with(_ envelope: DocumentEnvelope) -> Entry {
    var entry = self
    entry.version = max(version, envelope.needsCopyRules ? Entry.copyRulesVersion : Entry.documentRulesVersion)
    entry.boxedEnvelope = envelope == DocumentEnvelope() ? nil : .value(envelope)
    return entry
  }

  package static let copyRulesVersion: UInt64 = 7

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

  /// The first version that release 9dea53e0 reports as written by a newer program. It has the rules of version 7.
  ///
  /// Only an entry with a ``CombinedChange``, or with merge rules for texts, has this version.
  package static let guessesVersion: UInt64 = 8

  /// Whether the entry adds tasks and gives them numbers (rule §9.15).
  var numbersTasks: Bool { followsSessionRules && command.addsTasks }

  /// Whether the entry removes what the swarm knows of agents that are long gone (rule §7.8).
  var sweepsAgents: Bool { followsCopyRules && command == .journal(.tick) && envelope == nil }

  /// Whether a hub wrote the entry to retire an agent (rule §7.8).
  package var retiresAgent: Bool {
    if case .agent(.unregister) = command { followsSessionRules && author == .journal } else { false }
  }
}

extension Entry {
  /// What an entry has beside its command takes no more bytes than this.
  static let frameBytes = 336
  /// The version that marks an entry with ``sentAt``. The time and the entry's own version follow it.
  private static let stampedVersion: UInt64 = 4

  /// The bytes that the journal keeps (`docs/internals/Encoding.md`, "Entries").
  public func encoded() -> [UInt8] {
    var writer = ByteWriter(reservingCapacity: 96)
    if let sentAt {
      writer.varint(Entry.stampedVersion)
      writer.signed(sentAt)
    }
    writer.varint(version)
    writer.string(author.name.string)
    writer.bool(via != nil)
    if let via { writer.string(via.name.string) }
    writer.fixed64(id.high)
    writer.fixed64(id.low)
    writer.fixed64(requestHash)
    command.encode(into: &writer)
    if let failureCause { writer.byte(failureCause.rawValue) }
    guard command.canHaveEnvelope else { return writer.bytes }
    if followsDocumentRules { (envelope ?? DocumentEnvelope()).encode(into: &writer) }
    if followsCopyRules {
      writer.maybe(envelope?.copyEdit) { $0.encode(into: &$1) }
      writer.maybe(copyCommand) { $0.encode(into: &$1) }
      if let verdicts = envelope?.verdicts, !verdicts.isEmpty { writer.list(verdicts) { $0.encode(into: &$1) } }
    }
    return writer.bytes
  }

  /// Reads what ``encoded()`` wrote; anything else is refused with the field and the byte where it is wrong.
  public init(decoding bytes: [UInt8]) throws(DecodingFailure) {
    var reader = ByteReader(bytes)
    var version = try reader.varint("entry.version")
    var sentAt: Int64?
    if version == Entry.stampedVersion {
      sentAt = try reader.signed("entry.sent_at")
      version = try reader.varint("entry.version")
    }
    guard version <= Entry.guessesVersion else { throw reader.failure(.unknownVersion(version), "entry.version") }
    let author = try reader.agent("entry.author")
    let via = try reader.bool("entry.via") ? try reader.agent("entry.via") : nil
    let id = CommandID(high: try reader.fixed64("entry.id"), low: try reader.fixed64("entry.id"))
    let hash = try reader.fixed64("entry.request_hash")
    let command = try Command(from: &reader)
    var failureCause: FailureCause?
    if case .agent(.fail) = command, version == Entry.sessionRulesVersion, !reader.isAtEnd {
      failureCause = try FailureCause(from: &reader)
    }
    let hasEnvelope = version >= Entry.documentRulesVersion && command.canHaveEnvelope
    var envelope = hasEnvelope ? try DocumentEnvelope.decode(from: &reader) : nil
    if hasEnvelope, version >= Entry.copyRulesVersion {
      envelope?.copyEdit = try reader.maybe("entry.copy", CopyEditStamp.init(from:))
      envelope?.copyCommand = try reader.maybe("entry.copies", CopyCommand.init(from:))
      let isTick = command == .journal(.tick)
      guard (envelope?.copyCommand != nil) == isTick || envelope == DocumentEnvelope() else {
        throw reader.failure(.malformed("a command about copies must come with a tick"), "entry.copies")
      }
      if !reader.isAtEnd {
        envelope?.verdicts = try reader.list("entry.verdicts", SchemaVerdict.decode)
        guard envelope?.verdicts.isEmpty == false, command.writesThatMayBeDocuments != nil else {
          throw reader.failure(
            .malformed("only an entry that writes can list verdicts, at least one"), "entry.verdicts")
        }
      }
    }
    try reader.finish("entry")
    guard command.allows(version) else {
      throw reader.failure(.notCanonical("such an entry cannot have version \(version)"), "entry.version")
    }
    self.init(author: author, via: via, id: id, requestHash: hash, command: command, version: version)
    self.sentAt = sentAt
    self.failureCause = failureCause
    guard let envelope else { return }
    guard envelope.refusal == nil || writes.allSatisfy({ $0.document?.patch.isEmpty == true }) else {
      throw reader.failure(.malformed("an entry that records a conflict cannot write"), "documents.refusal")
    }
    self = with(envelope)
  }
}

extension Command {
  fileprivate var movesHorizon: Bool { if case .journal(.trim) = self { true } else { false } }
  fileprivate var resumes: Bool { if case .journal(.resumed) = self { true } else { false } }

  /// Settings end with optional fields, so nothing can follow them.
  fileprivate var canHaveEnvelope: Bool { if case .settings = self { false } else { true } }

  fileprivate var setsDocumentPolicies: Bool {
    if case .settings(.replace(let settings)) = self {
      settings.policies.contains(where: \.describesDocuments)
    } else {
      false
    }
  }

  fileprivate var needsGuessesVersion: Bool {
    if case .settings(.replace(let settings)) = self {
      return settings.policies.contains(where: \.merge.describesTexts)
    }
    return writesThatMayBeDocuments?.contains { $0.document?.report.combined.isEmpty == false } == true
  }

  fileprivate var addsTasks: Bool {
    switch self {
    case .task(.create, _), .task(.begin, _), .task(.plan, _): true
    default: false
    }
  }

  fileprivate var hasSessionRules: Bool {
    switch self {
    // Release 80292beb does not know these commands. With this version, it reports a newer program instead of damage.
    case .task(.note, _), .task(.unassign, _), .task(.prune, _), .reservation(.conflict, _),
      .consensus(.detailedVote, _):
      true
    case .consensus(.propose(let specification, _, _), _): specification.hasExtensions
    case _ where addsTasks: true
    case .task(.claim, _), .task(.change, _), .agent(.unregister), .agent(.fail): true
    case .task(.complete(_, _, _, let messages), _), .message(.send(let messages), _):
      messages.contains { $0.recipient == .everyone }
    default: false
    }
  }

  /// Whether the corrected rules can matter regardless of the swarm's state.
  fileprivate var needsCorrectedRules: Bool {
    switch self {
    case .replica(.delta): true
    case .task(.complete(_, _, _, let messages), _), .message(.send(let messages), _):
      messages.contains { $0.replyTo?.replyBy != nil }
    default: false
    }
  }

  fileprivate var needsWorkerRules: Bool {
    switch self {
    case .task(.complete, _), .task(.cancel, _): true
    case .reservation(.reserve(let request), _): !request.scope.isEmpty
    case .settings(.replace(let settings)): settings.limits.finishedTasks != TaskRetention()
    default: false
    }
  }

  fileprivate var allowsWorkerRules: Bool {
    switch self {
    case .task(.claim, _), .task(.prune, _): true
    default: needsWorkerRules
    }
  }

  /// The writes of a command that can have document writes. Nil for any other command.
  var writesThatMayBeDocuments: [KeyWrite]? {
    switch self {
    case .state(.write(let writes)), .task(.complete(_, _, let writes, _), _), .task(.write(_, let writes), _): writes
    default: nil
    }
  }

  fileprivate func allows(_ version: UInt64) -> Bool {
    if version == Entry.guessesVersion || needsGuessesVersion {
      return version == Entry.guessesVersion && needsGuessesVersion
    }
    if setsDocumentPolicies { return version == Entry.copyRulesVersion }
    if version == Entry.copyRulesVersion, self == .journal(.tick) { return true }
    if version >= Entry.documentRulesVersion, writesThatMayBeDocuments != nil { return true }
    if (writesThatMayBeDocuments ?? delta?.writes ?? []).contains(where: { $0.patchWrite != nil }) { return false }
    if version >= Entry.documentRulesVersion { return version == Entry.copyRulesVersion && delta != nil }
    if version == Entry.workerRulesVersion { return allowsWorkerRules }
    if version == Entry.sessionRulesVersion { return hasSessionRules || needsCorrectedRules || !facet.writes.isEmpty }
    return version <= (movesHorizon ? HorizonRelease.answers.rawValue : removesAhead || resumes ? 1 : 0)
  }

  /// The default version: the oldest that can express the command, so that older hubs can read it if possible.
  fileprivate var version: UInt64 {
    if needsGuessesVersion { return Entry.guessesVersion }
    if writesThatMayBeDocuments?.contains(where: { $0.patchWrite != nil }) == true { return Entry.documentRulesVersion }
    if setsDocumentPolicies { return Entry.copyRulesVersion }
    if needsWorkerRules { return Entry.workerRulesVersion }
    if hasSessionRules || needsCorrectedRules { return Entry.sessionRulesVersion }
    return movesHorizon ? HorizonRelease.deletions.rawValue : 0
  }
}
