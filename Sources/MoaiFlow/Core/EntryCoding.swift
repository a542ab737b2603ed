package import MoaiCRDT

// The bytes of an entry, and the versions that they can have (`docs/internals/Encoding.md`, "Entries").
extension Entry {
  /// The first version that release 80292beb reports as written by a newer program. It would report 1 or 2 as damage.
  package static let sessionRulesVersion: UInt64 = 3
  /// The version that marks an entry with ``sentAt``. The time and the entry's own version follow it.
  private static let stampedVersion: UInt64 = 4
  /// The first version that release cd6175dc reports as written by a newer program.
  package static let workerRulesVersion: UInt64 = 5
  /// The first version that release 66b4355b reports as written by a newer program.
  package static let documentRulesVersion: UInt64 = 6
  package static let copyRulesVersion: UInt64 = 7
  /// The first version that release 9dea53e0 reports as written by a newer program. It has the rules of version 7.
  ///
  /// Only an entry with a ``CombinedChange``, or with merge rules for texts, has this version.
  package static let guessesVersion: UInt64 = 8
  /// It has the rules of version 7, and allows values above 512 KiB.
  ///
  /// Only an entry that changes a part of a line, covers a run of edits, or sets the rule `text` or such a size limit
  /// has this version.
  package static let liveDocumentsVersion: UInt64 = 9
  /// The version that marks an entry with ``startsLargeSwarm``. The entry's own version follows it.
  private static let largeSwarmVersion: UInt64 = 10
  /// The version of a settings change that names the settings that it replaces. It has the rules of version 9.
  static let settingsChangeVersion: UInt64 = 11
  /// The version of an entry that names its action with a tag. It has the rules of version 9.
  ///
  /// Only an entry that no earlier version can express has this version.
  static let taggedVersion: UInt64 = 12
  /// The version that marks an entry with ``renewsKeys``. The entry's own version follows it.
  private static let renewalVersion: UInt64 = 13
  /// The version that marks an entry with a ``GhostUpdate``. The update and the entry's own version follow it.
  private static let ghostsVersion: UInt64 = 14
  /// Like ``taggedVersion``, for the tags and fields that release de6dcbf1 would report as damage.
  static let taskQuestionsVersion: UInt64 = 15

  /// The most bytes that an entry has beside its command.
  static let frameBytes = 336

  /// The bytes that the journal stores.
  package func encoded() -> [UInt8] {
    var writer = ByteWriter(reservingCapacity: 96)
    if let sentAt {
      writer.varint(Entry.stampedVersion)
      writer.signed(sentAt)
    }
    if startsLargeSwarm { writer.varint(Entry.largeSwarmVersion) }
    if renewsKeys { writer.varint(Entry.renewalVersion) }
    if let ghosts = action.copyEdit?.ghosts {
      writer.varint(Entry.ghostsVersion)
      ghosts.encode(into: &writer)
    }
    writer.varint(version)
    writer.string(author.name.string)
    writer.bool(via != nil)
    if let via { writer.string(via.name.string) }
    writer.fixed64(id.high)
    writer.fixed64(id.low)
    writer.fixed64(requestHash)
    if version >= Entry.taggedVersion {
      action.encodeTagged(into: &writer)
      return writer.bytes
    }
    if case .settingsChange(_, let replaced) = action { writer.fixed64(replaced) }
    let command = command
    command.encode(into: &writer)
    if let failureCause { writer.byte(failureCause.rawValue) }
    if followsDocumentRules, command.canHaveTerms { action.encodeTerms(into: &writer, version: version) }
    return writer.bytes
  }

  /// Reads the bytes of ``encoded()``. For any other bytes, the error names the field and the offset.
  package init(decoding bytes: [UInt8]) throws(DecodingFailure) {
    var reader = ByteReader(bytes)
    var version = try reader.varint("entry.version")
    var sentAt: Int64?
    if version == Entry.stampedVersion {
      sentAt = try reader.signed("entry.sent_at")
      version = try reader.varint("entry.version")
    }
    let startsLargeSwarm = version == Entry.largeSwarmVersion
    if startsLargeSwarm { version = try reader.varint("entry.version") }
    let renewsKeys = version == Entry.renewalVersion
    if renewsKeys { version = try reader.varint("entry.version") }
    let ghosts = version == Entry.ghostsVersion ? try GhostUpdate.decode(from: &reader) : nil
    if ghosts != nil { version = try reader.varint("entry.version") }
    guard version <= Entry.taggedVersion || version == Entry.taskQuestionsVersion, version != Entry.largeSwarmVersion
    else {
      throw reader.failure(.unknownVersion(version), "entry.version")
    }
    let author = try reader.agent("entry.author")
    let via = try reader.bool("entry.via") ? try reader.agent("entry.via") : nil
    let id = CommandID(high: try reader.fixed64("entry.id"), low: try reader.fixed64("entry.id"))
    let hash = try reader.fixed64("entry.request_hash")
    var failureCause: FailureCause?
    var action: Action
    if version >= Entry.taggedVersion {
      action = try Action(taggedFrom: &reader)
      try reader.finish("entry")
      guard action.version == version else {
        throw reader.failure(.notCanonical("such an entry cannot have version \(version)"), "entry.version")
      }
    } else {
      action = try Action(by: author, version: version, from: &reader, failureCause: &failureCause)
    }
    if let ghosts {
      guard var stamp = action.copyEdit else {
        throw reader.failure(.malformed("only the edit of a copy can have ghosts"), "entry.version")
      }
      stamp.ghosts = ghosts
      action = action.replacingStamp(with: stamp)
    }
    self.init(author: author, via: via, id: id, requestHash: hash, action: action, version: version)
    self.sentAt = sentAt
    self.startsLargeSwarm = startsLargeSwarm
    self.renewsKeys = renewsKeys
    self.failureCause = failureCause
  }
}

// MARK: - Actions

// The journal stores an action as its released command, followed by the action's other fields.
extension Entry.Action {
  /// The action that a command is by itself. The version and the author distinguish the uses of a tick.
  init(_ command: Command, by author: AgentID, version: UInt64) {
    switch command {
    case .journal(.tick) where version == Entry.copyRulesVersion: self = .agentSweep
    case .journal(.tick) where author == .operator: self = .notificationClaim
    default: self = version >= Entry.documentRulesVersion ? Self(command, terms: WriteTerms()) : .command(command)
    }
  }

  /// Reads the rest of an entry of a version before ``Entry/taggedVersion``.
  fileprivate init(
    by author: AgentID, version: UInt64, from reader: inout ByteReader, failureCause: inout FailureCause?
  ) throws(DecodingFailure) {
    let replaced = version == Entry.settingsChangeVersion ? try reader.fixed64("entry.replaced_settings") : nil
    let command = try Command(from: &reader)
    if case .agent(.fail) = command, version == Entry.sessionRulesVersion, !reader.isAtEnd {
      failureCause = try FailureCause(from: &reader)
    }
    if let replaced {
      self = .settingsChange(command, replacing: replaced)
    } else if version >= Entry.documentRulesVersion, command.canHaveTerms {
      try self.init(command, by: author, version: version, termsFrom: &reader)
    } else {
      self.init(command, by: author, version: version)
    }
    try reader.finish("entry")
    guard allows(version, as: command) else {
      throw reader.failure(.notCanonical("such an entry cannot have version \(version)"), "entry.version")
    }
  }

  /// The oldest version that can express the action.
  var version: UInt64 {
    if completionQuestion != nil { return Entry.taskQuestionsVersion }
    if case .write(_, let terms) = self, terms.needsTag { return Entry.taggedVersion }
    if coversRun { return Entry.liveDocumentsVersion }
    switch self {
    case .command(let command): return command.version
    case .write(let command, let terms):
      let needsCopyRules = terms.copyEdit != nil || !terms.verdicts.isEmpty
      return max(command.version, needsCopyRules ? Entry.copyRulesVersion : Entry.documentRulesVersion)
    case .conflict(let conflict): return conflict.copyEdit == nil ? Entry.documentRulesVersion : Entry.copyRulesVersion
    case .copies(.suspend, _): return Entry.taggedVersion
    case .copies, .agentSweep: return Entry.copyRulesVersion
    case .settingsChange: return Entry.settingsChangeVersion
    case .failedBound, .questionPrune: return Entry.taskQuestionsVersion
    case .submission(let command, _): return max(command.version, Entry.taggedVersion)
    case .failedCheck, .approval, .selectiveClaim, .erasure: return Entry.taggedVersion
    case .notificationClaim: return 0
    }
  }

  private var coversRun: Bool { copyEdit?.count ?? 1 > 1 }

  /// - Parameter command: the action's released command.
  fileprivate func allows(_ version: UInt64, as command: Command) -> Bool {
    if case .settingsChange = self { return !command.canHaveTerms }
    if command.namesItsTask { return false }
    guard version == Entry.liveDocumentsVersion else { return !command.needsLiveVersion && command.allows(version) }
    return coversRun || command.needsLiveVersion || command.allowsLargeValues
  }

  fileprivate func encodeTerms(into writer: inout ByteWriter, version: UInt64) {
    var conflict: RecordedConflict?
    var copyCommand: CopyCommand?
    var verdicts: [SchemaVerdict] = []
    switch self {
    case .write(_, let terms): verdicts = terms.verdicts
    case .conflict(let recorded): conflict = recorded
    case .copies(let command, _): copyCommand = command
    case .command, .settingsChange, .failedCheck, .failedBound, .questionPrune, .submission, .approval, .selectiveClaim,
      .erasure, .notificationClaim,
      .agentSweep:
      break
    }
    writer.optionalRevision(settles)
    writer.maybe(conflict) { conflict, writer in
      writer.list(conflict.conflicts) { $0.encode(into: &$1) }
      writer.count(conflict.count)
      writer.maybe(conflict.kept) { $1.blob($0) }
    }
    guard version >= Entry.copyRulesVersion else { return }
    writer.maybe(copyEdit) { $0.encode(into: &$1, version: version) }
    writer.maybe(copyCommand) { $0.encode(into: &$1) }
    if !verdicts.isEmpty { writer.list(verdicts) { $0.encode(into: &$1) } }
  }

  fileprivate init(_ command: Command, by author: AgentID, version: UInt64, termsFrom reader: inout ByteReader)
    throws(DecodingFailure)
  {
    var terms = WriteTerms(settles: try reader.optionalRevision("documents.settles"))
    let conflict = try reader.bool("documents.refusal") ? try RecordedConflict(of: command, from: &reader) : nil
    var copyCommand: CopyCommand?
    if version >= Entry.copyRulesVersion {
      terms.copyEdit = try reader.maybe("entry.copy") { reader throws(DecodingFailure) in
        try CopyEditStamp(from: &reader, version: version)
      }
      copyCommand = try reader.maybe("entry.copies", CopyCommand.init(from:))
      if !reader.isAtEnd {
        terms.verdicts = try reader.list("entry.verdicts", SchemaVerdict.decode)
        guard !terms.verdicts.isEmpty, command.writesThatMayBeDocuments != nil, conflict == nil else {
          throw reader.failure(.malformed("only a write can list verdicts, at least one"), "entry.verdicts")
        }
      }
    }
    let isTick = command == .journal(.tick)
    switch (conflict, copyCommand) {
    case (var conflict?, nil):
      conflict.replaces = terms.settles
      conflict.copyEdit = terms.copyEdit
      self = .conflict(conflict)
    case (nil, let copyCommand?) where isTick && terms.settles == nil: self = .copies(copyCommand, terms.copyEdit)
    case (nil, nil) where terms == WriteTerms(): self.init(command, by: author, version: version)
    case (nil, nil) where !isTick: self = .write(command, terms)
    default: throw reader.failure(.malformed("a command about copies must come with a tick"), "entry.copies")
    }
  }
}

extension RecordedConflict {
  fileprivate init(of command: Command, from reader: inout ByteReader) throws(DecodingFailure) {
    guard case .state(.write(let checks)) = command, checks.allSatisfy({ $0.document?.patch.isEmpty == true }) else {
      throw reader.failure(.malformed("an entry that records a conflict cannot write"), "documents.refusal")
    }
    let conflicts = try reader.list("documents.conflicts", MergeConflict.init(from:))
    let count = try reader.position("documents.count")
    let kept = try reader.bool("documents.kept") ? try reader.blob("documents.kept") : nil
    self.init(checks: checks, conflicts: conflicts, count: count, kept: kept)
  }
}

// MARK: - Versions of released commands

extension Command {
  /// Settings end with optional fields, so nothing can follow them.
  fileprivate var canHaveTerms: Bool { if case .settings = self { false } else { true } }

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

  fileprivate var needsLiveVersion: Bool {
    if case .settings(.replace(let settings)) = self { return settings.policies.contains(where: \.merge.hasTypedTexts) }
    return writesThatMayBeDocuments?.contains { write in
      write.document.map { $0.patch.hasTextChanges || $0.sent?.recipe?.patch.hasTextChanges == true } == true
    } == true
  }

  /// An entry of an earlier version can have such a limit too, and is refused when it is applied.
  fileprivate var allowsLargeValues: Bool {
    guard case .settings(.replace(let settings)) = self else { return false }
    return settings.limits.valueBytes > SwarmLimits.releasedValueBytes
  }

  /// Whether it is a question or a proposal that belongs to a task.
  var namesItsTask: Bool {
    switch self {
    case .question(.ask(let question, _), _): question.task != nil
    case .consensus(.propose(let specification, _, _), _): specification.task != nil
    default: false
    }
  }

  var addsTasks: Bool {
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

  fileprivate func allows(_ version: UInt64) -> Bool {
    if version == Entry.guessesVersion || needsGuessesVersion {
      return version == Entry.guessesVersion && needsGuessesVersion
    }
    if setsDocumentPolicies { return version == Entry.copyRulesVersion }
    if version == Entry.copyRulesVersion, self == .journal(.tick) { return true }
    if version >= Entry.documentRulesVersion, writesThatMayBeDocuments != nil { return true }
    if (writesThatMayBeDocuments ?? delta?.writes ?? []).contains(where: { $0.document != nil }) { return false }
    if version >= Entry.documentRulesVersion { return version == Entry.copyRulesVersion && delta != nil }
    if version == Entry.workerRulesVersion { return allowsWorkerRules }
    if version == Entry.sessionRulesVersion { return hasSessionRules || needsCorrectedRules || !facet.writes.isEmpty }
    return version <= (movesHorizon ? HorizonRelease.answers.rawValue : removesAhead || resumes ? 1 : 0)
  }

  /// The oldest version that can express the command, so that older hubs can read it if possible.
  var version: UInt64 {
    if namesItsTask { return Entry.taskQuestionsVersion }
    if needsLiveVersion || allowsLargeValues { return Entry.liveDocumentsVersion }
    if needsGuessesVersion { return Entry.guessesVersion }
    if writesThatMayBeDocuments?.contains(where: { $0.document != nil }) == true { return Entry.documentRulesVersion }
    if setsDocumentPolicies { return Entry.copyRulesVersion }
    if needsWorkerRules { return Entry.workerRulesVersion }
    if hasSessionRules || needsCorrectedRules { return Entry.sessionRulesVersion }
    return movesHorizon ? HorizonRelease.deletions.rawValue : 0
  }
}
