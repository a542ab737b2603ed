import MoaiCRDT

// The action of an entry of version 12 or 15: a tag, a byte of flags, and the fields of that action
// (`docs/internals/Encoding.md`, "Entries"). Give a new action a new tag, and a new optional field a new flag.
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
  }

  /// The optional terms of a write.
  private struct Flags: OptionSet {
    let rawValue: UInt8

    static let settles = Flags(rawValue: 1 << 0)
    static let copyEdit = Flags(rawValue: 1 << 1)
    static let verdicts = Flags(rawValue: 1 << 2)
    static let followers = Flags(rawValue: 1 << 3)
    static let question = Flags(rawValue: 1 << 4)

    init(rawValue: UInt8) { self.rawValue = rawValue }

    init(of action: Entry.Action) {
      self = []
      guard case .write(_, let terms) = action else { return }
      if terms.settles != nil { insert(.settles) }
      if terms.copyEdit != nil { insert(.copyEdit) }
      if !terms.verdicts.isEmpty { insert(.verdicts) }
      if terms.settles != nil, !terms.followers.isEmpty { insert(.followers) }
      if terms.question != nil { insert(.question) }
    }
  }

  func encodeTagged(into writer: inout ByteWriter) {
    func begin(_ tag: Tag) {
      writer.byte(tag.rawValue)
      writer.byte(Flags(of: self).rawValue)
    }
    switch self {
    case .write(let command, let terms):
      begin(.write)
      command.encode(into: &writer)
      writer.list(terms.checks) { $0.encode(into: &$1) }
      if let id = terms.settles { writer.varint(UInt64(id)) }
      terms.copyEdit?.encode(into: &writer, version: Entry.liveDocumentsVersion)
      if !terms.verdicts.isEmpty { writer.list(terms.verdicts) { $0.encode(into: &$1) } }
      if !terms.followers.isEmpty { writer.list(terms.followers) { $1.varint(UInt64($0)) } }
      terms.question?.encode(into: &writer)
    case .command(let command):
      begin(.command)
      command.encode(into: &writer)
    case .failedBound(let key, let path, let current):
      begin(.failedBound)
      writer.string(key.name.string)
      writer.path(path)
      current.encode(into: &writer)
    case .questionPrune(let time):
      begin(.questionPrune)
      writer.signed(time)
    case .failedCheck(let key, let path):
      begin(.failedCheck)
      writer.string(key.name.string)
      writer.path(path)
    case .submission(let command, let changes):
      begin(.submission)
      command.encode(into: &writer)
      writer.pendingChanges(changes)
    case .approval(let command, let plan):
      begin(.approval)
      command.encode(into: &writer)
      plan.encode(into: &writer)
    case .copies(.suspend(let copies, let stream), _):
      begin(.suspension)
      writer.list(copies) { $1.fixed64($0.rawValue) }
      writer.fixed64(stream)
    case .erasure(let erasure):
      begin(.erasure)
      erasure.encode(into: &writer)
    case .selectiveClaim(let command, let capability):
      begin(.selectiveClaim)
      command.encode(into: &writer)
      writer.string(capability.string)
    case .conflict, .copies, .settingsChange, .notificationClaim, .agentSweep:
      preconditionFailure("this action has an earlier version")
    }
  }

  init(taggedFrom reader: inout ByteReader) throws(DecodingFailure) {
    let number = try reader.byte("entry.action")
    let flags = Flags(rawValue: try reader.byte("entry.flags"))
    switch Tag(rawValue: number) {
    case .write:
      let command = try Command(from: &reader)
      var terms = WriteTerms(checks: try reader.list("entry.checks", KeyRevision.decode))
      if flags.contains(.settles) { terms.settles = try reader.revision("entry.settles") }
      if flags.contains(.copyEdit) {
        terms.copyEdit = try CopyEditStamp(from: &reader, version: Entry.liveDocumentsVersion)
      }
      if flags.contains(.verdicts) { terms.verdicts = try reader.list("entry.verdicts", SchemaVerdict.decode) }
      if flags.contains(.followers) {
        terms.followers = try reader.list("entry.followers") { reader throws(DecodingFailure) in
          try reader.revision("entry.followers")
        }
      }
      if flags.contains(.question) { terms.question = try PlannedQuestion(from: &reader) }
      self = .write(command, terms)
    case .command: self = .command(try Command(from: &reader))
    case .failedBound:
      let (key, path) = (try reader.key("bound.key"), try reader.path("bound.path"))
      self = .failedBound(key, path, current: try StateValue(from: &reader))
    case .questionPrune: self = .questionPrune(endedBy: try reader.signed("prune.ended_by"))
    case .failedCheck: self = .failedCheck(try reader.key("check.key"), try reader.path("check.path"))
    case .submission: self = .submission(try Command(from: &reader), try reader.pendingChanges())
    case .approval: self = .approval(try Command(from: &reader), try ApprovalPlan(from: &reader))
    case .suspension: self = .copies(.suspend(try reader.copyIDs(), stream: try reader.fixed64("copy.stream")), nil)
    case .erasure: self = .erasure(try Erasure(from: &reader))
    case .selectiveClaim:
      let command = try Command(from: &reader)
      self = .selectiveClaim(command, capability: UTF8String(try reader.string("claim.capability")))
    case nil: throw reader.failure(.malformed("\(number) is not an action"), "entry.action")
    }
    guard flags == Flags(of: self), fitsItsCommand else {
      throw reader.failure(.malformed("the flags or the command do not fit action \(number)"), "entry.action")
    }
  }

  private var fitsItsCommand: Bool {
    switch self {
    case .write(.task(.complete(let token, _, _, _), _), let terms):
      terms.needsTag && terms.question.map { $0.question.task == token.task } ?? true
    case .command(let command): command.namesItsTask
    case .write(let command, let terms):
      terms.question == nil && command.writesThatMayBeDocuments != nil && terms.needsTag
    case .submission(.consensus(.propose(let specification, let writes, _), _), let changes):
      changes.count == 1 && changes[0] != nil && writes.isEmpty && specification.allowsChange
    case .submission(.question(.ask(let question, _), _), let changes): changes.count == question.choices.count
    case .selectiveClaim(.task(.claim, _), let capability):
      (try? AgentProfile.Change.check(capability: capability.string, "")) != nil
    case .approval(.consensus(.propose, _), _), .approval(.question(.ask, _), _): false
    case .approval(.consensus, _), .approval(.question, _), .failedCheck, .failedBound, .questionPrune, .copies,
      .erasure:
      true
    default: false
    }
  }
}
