import MoaiCRDT

// Reads the entries of versions 0 to 15, which are no longer written (`docs/internals/Encoding.md`, "Old entries").
// Their version stood for their form, their rules and their author's choices. Only this file knows those numbers.
private enum OldVersion {
  static let sessions: UInt64 = 3
  static let workers: UInt64 = 5
  static let documents: UInt64 = 6
  static let copies: UInt64 = 7
  static let liveDocuments: UInt64 = 9
  static let settingsChange: UInt64 = 11
  static let tagged: UInt64 = 12
  static let taskQuestions: UInt64 = 15

  // These numbers are prefixes, in this order. The entry's version follows them.
  static let sentAtPrefix: UInt64 = 4
  static let largeSwarmPrefix: UInt64 = 10
  static let renewalPrefix: UInt64 = 13
  static let ghostsPrefix: UInt64 = 14

  static let prefixes = [sentAtPrefix, largeSwarmPrefix, renewalPrefix, ghostsPrefix]
}

extension Entry {
  /// - Parameter first: the entry's first number, which the reader has passed.
  init(startingWith first: UInt64, oldVersionFrom reader: inout ByteReader) throws(DecodingFailure) {
    var version = first
    var sentAt: Int64?
    var ghosts: GhostUpdate?
    var rules: EntryRules = []
    if version == OldVersion.sentAtPrefix {
      (sentAt, version) = (try reader.signed("entry.sent_at"), try reader.varint("entry.version"))
    }
    if version == OldVersion.largeSwarmPrefix {
      rules.insert(.startsLargeSwarm)
      version = try reader.varint("entry.version")
    }
    if version == OldVersion.renewalPrefix {
      rules.insert(.renewsKeys)
      version = try reader.varint("entry.version")
    }
    if version == OldVersion.ghostsPrefix {
      (ghosts, version) = (try GhostUpdate.decode(from: &reader), try reader.varint("entry.version"))
    }
    guard version <= OldVersion.taskQuestions, !OldVersion.prefixes.contains(version) else {
      throw reader.failure(.malformed("\(version) cannot follow a prefix"), "entry.version")
    }
    let author = try reader.agent("entry.author")
    let via = try reader.bool("entry.via") ? try reader.agent("entry.via") : nil
    let id = CommandID(high: try reader.fixed64("entry.id"), low: try reader.fixed64("entry.id"))
    let hash = try reader.fixed64("entry.request_hash")
    let action =
      version >= OldVersion.tagged ? try Action(from: &reader) : try Action(version, by: author, untaggedFrom: &reader)
    self.init(
      author: author, via: via, id: id, requestHash: hash, action: action.adding(ghosts),
      choices: Choices(of: action, oldVersion: version))
    self.rules = rules.union(EntryRules(oldVersion: version))
    self.sentAt = sentAt
    if case .command(.agent(.fail)) = action, version == OldVersion.sessions, !reader.isAtEnd {
      failureCause = try FailureCause(from: &reader)
    }
  }
}

extension EntryRules {
  fileprivate init(oldVersion version: UInt64) {
    self = []
    // Versions 1 and 2 were variants of single commands: of a delta, a resumption and a trim.
    if version >= 1 { formUnion([.removesAhead, .trimForgetsDeletions]) }
    if version == 1 { insert(.prolongsReservations) }
    if version >= OldVersion.sessions {
      formUnion([
        .numbersTasks, .agesTasksBySetting, .keepsReadyTime, .skipsFullMailboxes, .retiresAgents,
        .reservesRepliesForRequester, .deletesSeenOfflineWrites, .shrinksOversizedValues,
      ])
    }
    if version >= OldVersion.workers { insert(.expiresTasksBySetting) }
    if version >= OldVersion.documents { insert(.replansUnderSameID) }
    if version >= OldVersion.copies { insert(.reportsAllLosses) }
    if version >= OldVersion.liveDocuments { insert(.allowsLargeValues) }
  }
}

extension Entry.Choices {
  fileprivate init(of action: Entry.Action, oldVersion version: UInt64) {
    switch action {
    case .command(.task(.claim, _)) where version >= OldVersion.workers, .selectiveClaim: self = .separatesFiles
    case .command(.task(.prune, _)) where version >= OldVersion.workers: self = .prunesDeadTasks
    case .command(.journal(.trim)) where version == 2: self = .prunesResponses
    default: self = []
    }
  }
}

extension Entry.Action {
  /// Reads a command, followed by the action's other fields. An action without a command was stored as a tick.
  fileprivate init(_ version: UInt64, by author: AgentID, untaggedFrom reader: inout ByteReader)
    throws(DecodingFailure)
  {
    if version == OldVersion.settingsChange {
      let replaced = try reader.fixed64("entry.replaced_settings")
      self = .settingsChange(try Command(from: &reader), replacing: replaced)
      return
    }
    let command = try Command(from: &reader)
    let isSettings = if case .settings = command { true } else { false }
    var terms = WriteTerms()
    var conflict: RecordedConflict?
    var copyCommand: CopyCommand?
    if version >= OldVersion.documents, !isSettings {
      terms.settles = try reader.optionalRevision("documents.settles")
      if try reader.bool("documents.refusal") { conflict = try RecordedConflict(of: command, from: &reader) }
    }
    if version >= OldVersion.copies, !isSettings {
      if try reader.bool("entry.copy") {
        terms.copyEdit =
          version >= OldVersion.liveDocuments
          ? try CopyEditStamp(from: &reader) : try CopyEditStamp(ofOneEditFrom: &reader)
      }
      copyCommand = try reader.maybe("entry.copies", CopyCommand.init(from:))
      if !reader.isAtEnd { terms.verdicts = try reader.list("entry.verdicts", SchemaVerdict.decode) }
    }
    let isTick = command == .journal(.tick)
    if var conflict {
      (conflict.replaces, conflict.copyEdit) = (terms.settles, terms.copyEdit)
      self = .conflict(conflict)
    } else if let copyCommand {
      self = .copies(copyCommand, terms.copyEdit)
    } else if isTick, version == OldVersion.copies {
      self = .agentSweep
    } else if isTick, author == .operator {
      self = .notificationClaim
    } else {
      self.init(command, terms: terms)
    }
  }
}

extension CopyEditStamp {
  fileprivate init(ofOneEditFrom reader: inout ByteReader) throws(DecodingFailure) {
    self.init(
      copy: ReplicaID(try reader.fixed64("edit.copy")), number: try reader.editNumber("edit.number"),
      first: try reader.editNumber("edit.first"))
  }
}
