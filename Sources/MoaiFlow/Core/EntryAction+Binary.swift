import MoaiCRDT

// An action is stored as a tag, a byte of flags, and its fields (`docs/internals/Encoding.md`, "Actions"). Give a new
// action a new tag, and a new optional field a new flag.
extension Entry.Action {
  private enum Tag: UInt8 {
    case write = 1
    case failedCheck = 2
    case submission = 3
    case approval = 4
    case suspension = 5
    case erasure = 6
    case selectiveClaim = 7
    case command = 8
    case failedBound = 9
    case questionPrune = 10
    case conflict = 11
    case copies = 12
    case settingsChange = 13
    case notificationClaim = 14
    case agentSweep = 15
    case taskSubmission = 18
    case followingWrite = 19
  }

  /// The optional fields that an action has.
  private struct Flags: OptionSet {
    let rawValue: UInt8

    static let settles = Flags(rawValue: 1 << 0)
    static let copyEdit = Flags(rawValue: 1 << 1)
    static let verdicts = Flags(rawValue: 1 << 2)
    static let followers = Flags(rawValue: 1 << 3)
    static let question = Flags(rawValue: 1 << 4)
    static let held = Flags(rawValue: 1 << 5)
    static let effects = Flags(rawValue: 1 << 6)
    static let fingerprint = Flags(rawValue: 1 << 7)

    init(rawValue: UInt8) { self.rawValue = rawValue }

    init(of action: Entry.Action) {
      self = []
      if action.settles != nil { insert(.settles) }
      if action.copyEdit != nil { insert(.copyEdit) }
      guard case .write(_, let terms) = action else { return }
      if !terms.verdicts.isEmpty { insert(.verdicts) }
      if terms.settles != nil, !terms.followers.isEmpty { insert(.followers) }
      if terms.question != nil { insert(.question) }
      if terms.held != nil { insert(.held) }
      if terms.effects != nil { insert(.effects) }
      if terms.question?.fingerprint != nil { insert(.fingerprint) }
    }
  }

  func encode(into writer: inout ByteWriter) {
    func begin(_ tag: Tag) {
      writer.byte(tag.rawValue)
      writer.byte(Flags(of: self).rawValue)
    }
    switch self {
    case .command(let command):
      begin(.command)
      command.encode(into: &writer)
    case .write(let command, let terms):
      begin(terms.preceding.isEmpty ? .write : .followingWrite)
      command.encode(into: &writer)
      writer.list(terms.checks) { $0.encode(into: &$1) }
      if let id = terms.settles { writer.varint(UInt64(id)) }
      terms.copyEdit?.encode(into: &writer)
      if !terms.verdicts.isEmpty { writer.list(terms.verdicts) { $0.encode(into: &$1) } }
      if !terms.followers.isEmpty { writer.list(terms.followers) { $1.varint(UInt64($0)) } }
      terms.question?.encode(into: &writer)
      terms.held?.encode(into: &writer)
      terms.effects?.encode(into: &writer)
      if let fingerprint = terms.question?.fingerprint { writer.fixed64(fingerprint) }
      if !terms.preceding.isEmpty { writer.list(terms.preceding) { $0.encode(into: &$1) } }
    case .conflict(let conflict):
      begin(.conflict)
      Command.state(.write(conflict.checks)).encode(into: &writer)
      writer.list(conflict.conflicts) { $0.encode(into: &$1) }
      writer.count(conflict.count)
      writer.maybe(conflict.kept) { $1.blob($0) }
      if let id = conflict.replaces { writer.varint(UInt64(id)) }
      conflict.copyEdit?.encode(into: &writer)
    case .copies(.suspend(let copies, let stream), _):
      begin(.suspension)
      writer.list(copies) { $1.fixed64($0.rawValue) }
      writer.fixed64(stream)
    case .copies(let command, let stamp):
      begin(.copies)
      command.encode(into: &writer)
      stamp?.encode(into: &writer)
    case .settingsChange(let command, let replaced):
      begin(.settingsChange)
      writer.fixed64(replaced)
      command.encode(into: &writer)
    case .failedCheck(let key, let path):
      begin(.failedCheck)
      writer.string(key.name.string)
      writer.path(path)
    case .failedBound(let key, let path, let current):
      begin(.failedBound)
      writer.string(key.name.string)
      writer.path(path)
      current.encode(into: &writer)
    case .questionPrune(let time):
      begin(.questionPrune)
      writer.signed(time)
    case .submission(let command, let submission):
      begin(submission.fingerprint == nil ? .submission : .taskSubmission)
      command.encode(into: &writer)
      submission.encode(into: &writer)
    case .approval(let command, let plan):
      begin(.approval)
      command.encode(into: &writer)
      plan.encode(into: &writer)
    case .selectiveClaim(let command, let capability):
      begin(.selectiveClaim)
      command.encode(into: &writer)
      writer.string(capability.string)
    case .erasure(let erasure):
      begin(.erasure)
      erasure.encode(into: &writer)
    case .notificationClaim: begin(.notificationClaim)
    case .agentSweep: begin(.agentSweep)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    let number = try reader.byte("entry.action")
    let flags = Flags(rawValue: try reader.byte("entry.flags"))
    switch Tag(rawValue: number) {
    case .command: self = .command(try Command(from: &reader))
    case .write, .followingWrite:
      let command = try Command(from: &reader)
      var terms = WriteTerms(checks: try reader.list("entry.checks", KeyRevision.decode))
      if flags.contains(.settles) { terms.settles = try reader.revision("entry.settles") }
      if flags.contains(.copyEdit) { terms.copyEdit = try CopyEditStamp(from: &reader) }
      if flags.contains(.verdicts) { terms.verdicts = try reader.list("entry.verdicts", SchemaVerdict.decode) }
      if flags.contains(.followers) {
        terms.followers = try reader.list("entry.followers") { reader throws(DecodingFailure) in
          try reader.revision("entry.followers")
        }
      }
      if flags.contains(.question) { terms.question = try PlannedQuestion(from: &reader) }
      if flags.contains(.held) { terms.held = try HeldChange(from: &reader) }
      if flags.contains(.effects) { terms.effects = try TaskEffects(from: &reader) }
      if flags.contains(.fingerprint) { terms.question?.fingerprint = try reader.fixed64("entry.fingerprint") }
      if number == Tag.followingWrite.rawValue {
        terms.preceding = try reader.list("entry.preceding", PrecedingWrite.decode)
        guard !terms.preceding.isEmpty else { throw reader.failure(.malformed("is empty"), "entry.preceding") }
      }
      self = .write(command, terms)
    case .conflict:
      var conflict = try RecordedConflict(of: try Command(from: &reader), from: &reader)
      if flags.contains(.settles) { conflict.replaces = try reader.revision("entry.settles") }
      if flags.contains(.copyEdit) { conflict.copyEdit = try CopyEditStamp(from: &reader) }
      self = .conflict(conflict)
    case .suspension: self = .copies(.suspend(try reader.copyIDs(), stream: try reader.fixed64("copy.stream")), nil)
    case .copies:
      let command = try CopyCommand(from: &reader)
      self = .copies(command, flags.contains(.copyEdit) ? try CopyEditStamp(from: &reader) : nil)
    case .settingsChange:
      let replaced = try reader.fixed64("entry.replaced_settings")
      self = .settingsChange(try Command(from: &reader), replacing: replaced)
    case .failedCheck: self = .failedCheck(try reader.key("check.key"), try reader.path("check.path"))
    case .failedBound:
      let (key, path) = (try reader.key("bound.key"), try reader.path("bound.path"))
      self = .failedBound(key, path, current: try StateValue(from: &reader))
    case .questionPrune: self = .questionPrune(endedBy: try reader.signed("prune.ended_by"))
    case .submission: self = .submission(try Command(from: &reader), .init(changes: try reader.pendingChanges()))
    case .taskSubmission: self = .submission(try Command(from: &reader), try .init(withFingerprintFrom: &reader))
    case .approval: self = .approval(try Command(from: &reader), try ApprovalPlan(from: &reader))
    case .selectiveClaim:
      let command = try Command(from: &reader)
      self = .selectiveClaim(command, capability: UTF8String(try reader.string("claim.capability")))
    case .erasure: self = .erasure(try Erasure(from: &reader))
    case .notificationClaim: self = .notificationClaim
    case .agentSweep: self = .agentSweep
    case nil: throw reader.failure(.malformed("\(number) is not an action"), "entry.action")
    }
    guard flags == Flags(of: self) else {
      throw reader.failure(.malformed("the flags do not fit action \(number)"), "entry.flags")
    }
  }

  /// Whether the action has a command of the kind that it needs. Applying an entry relies on this.
  var isWellFormed: Bool {
    switch self {
    case .command(.replica(.delta(let delta))): !delta.writes.hasPatch
    case .command(let command): command.writesThatMayBeDocuments?.hasPatch != true
    case .write(let command, let terms) where terms.effects?.fits(command) == false: false
    case .write(let command, let terms) where terms.held != nil:
      if case .state(.write(let writes)) = command { writes.count == 1 && terms.question == nil } else { false }
    case .write(.state(.rewind(let rewind)), let terms):
      terms == WriteTerms(verdicts: terms.verdicts, checks: terms.checks)
        && (rewind.writes.hasPatch || terms != WriteTerms())
    case .write(.replica(.delta(let delta)), let terms):
      !delta.writes.hasPatch && terms != WriteTerms() && terms.question == nil && terms.verdicts.isEmpty
    case .write(.task(.complete(let token, _, _, _), _), let terms) where terms.question != nil:
      terms.question?.question.task == token.task
    case .write(let command, let terms):
      terms.question == nil && command.writesThatMayBeDocuments.map { $0.hasPatch || terms != WriteTerms() } == true
    case .settingsChange(let command, _): if case .settings = command { true } else { false }
    case .submission(.consensus(.propose(let specification, let writes, _), _), let submission):
      submission.wait == nil
        && (submission.changes.isEmpty
          || submission.changes.count == 1 && submission.changes[0] != nil && writes.isEmpty
            && specification.allowsChange)
    case .submission(.question(.ask(let question, _), _), let submission):
      [0, question.choices.count].contains(submission.changes.count)
        && submission.wait.map { $0.lease.task == question.task && question.name == nil } != false
    case .approval(.consensus(.propose, _), _), .approval(.question(.ask, _), _): false
    case .approval(.consensus, _), .approval(.question, _): true
    case .selectiveClaim(.task(.claim, _), let capability):
      (try? AgentProfile.Change.check(capability: capability.string, "")) != nil
    case .submission, .approval, .selectiveClaim: false
    case .conflict, .copies, .failedCheck, .failedBound, .questionPrune, .erasure, .notificationClaim, .agentSweep: true
    }
  }
}

extension RecordedConflict {
  /// Reads the fields that follow the conflict's checks, which are stored as a write of empty patches.
  init(of command: Command, from reader: inout ByteReader) throws(DecodingFailure) {
    guard case .state(.write(let checks)) = command, checks.allSatisfy({ $0.document?.patch.isEmpty == true }) else {
      throw reader.failure(.malformed("an entry that records a conflict cannot write"), "documents.refusal")
    }
    let conflicts = try reader.list("documents.conflicts", MergeConflict.init(from:))
    let count = try reader.position("documents.count")
    let kept = try reader.bool("documents.kept") ? try reader.blob("documents.kept") : nil
    self.init(checks: checks, conflicts: conflicts, count: count, kept: kept)
  }
}
