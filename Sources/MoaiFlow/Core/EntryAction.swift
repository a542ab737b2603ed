import MoaiCRDT

extension Entry {
  /// The kind of an entry, with everything that applying it needs.
  ///
  /// Switch over it without a `default`, so that the compiler finds each place that must handle a new kind.
  package enum Action: Sendable, Hashable {
    /// A command that needs nothing else.
    case command(Command)
    // The other cases are indirect, so that they do not enlarge every entry.
    /// A write, a completion or a copy's delta that has patches or terms.
    indirect case write(Command, WriteTerms)
    /// Records a merge conflict, and writes nothing (rule §4.17).
    indirect case conflict(RecordedConflict)
    /// A command about copies (rule §5.9). Only the rejection of an edit has a stamp.
    indirect case copies(CopyCommand, CopyEditStamp?)
    /// A settings command that applies only if the current settings have this fingerprint.
    indirect case settingsChange(Command, replacing: UInt64)
    /// Uses up the command ID of a request whose check has failed, and writes nothing (rule §4.20).
    indirect case failedCheck(StateKey, DocumentPath)
    /// The same for an increment that would have left its bounds, with the number that it met.
    indirect case failedBound(StateKey, DocumentPath, current: StateValue)
    /// Removes the questions and proposals that have ended by a journal time (rule §9.12).
    case questionPrune(endedBy: Int64)
    /// Opens a proposal or asks a question that has a change, or that a task may request again.
    indirect case submission(Command, Submission)
    /// A vote, an answer or a decision that approves a change, with the planned result of that change.
    indirect case approval(Command, ApprovalPlan)
    /// A worker's claim of the tasks that require a capability (rule §9.2).
    indirect case selectiveClaim(Command, capability: UTF8String)
    /// Moves the horizon, and removes earlier content from the state (rule §6.7).
    case erasure(Erasure)
    /// Claims a notification by using up its command ID, so that only one process delivers it.
    case notificationClaim
    /// Removes the records and names of agents that left long ago (rule §7.8).
    case agentSweep
  }
}

/// The conditions of a write, beyond those of its keys.
package struct WriteTerms: Sendable, Hashable {
  /// The kept write that the write settles (rule §4.17). The write is refused if that is no longer kept.
  package var settles: Revision?
  /// The later kept edits that it settles with that write (rule §5.15). They must all be kept too.
  package var followers: [Revision] = []
  /// Set if the write is the edit of a copy (rule §5.9).
  package var copyEdit: CopyEditStamp?
  /// For the written keys that have a schema (rule §4.19).
  package var verdicts: [SchemaVerdict] = []
  /// The keys that the write depends on, apart from those that it patches (rule §4.20).
  package var checks: [KeyRevision] = []
  /// The question that a completion asks (rule §9.21).
  var question: PlannedQuestion?
  /// Set if the write merges an agent's held value (rule §5.11).
  package var held: HeldChange?
  /// The tasks that the entry adds, and the step that it finishes (rule §9.30).
  package var effects: TaskEffects?
  /// For the keys that had queued writes when this one was planned, the last of those (rule §4.14).
  package var preceding: [PrecedingWrite] = []
}

extension Entry.Action {
  /// The action for a command with terms. Equal bytes in the journal always give equal actions.
  init(_ command: Command, terms: WriteTerms = WriteTerms()) {
    let hasPatch = command.writesThatMayBeDocuments?.hasPatch == true
    self = hasPatch || terms != WriteTerms() ? .write(command, terms) : .command(command)
  }

  /// Nil for an action that needs no command.
  var command: Command? {
    switch self {
    case .command(let command), .write(let command, _), .settingsChange(let command, _),
      .submission(let command, _), .approval(let command, _), .selectiveClaim(let command, _):
      command
    case .conflict, .copies, .failedCheck, .failedBound, .questionPrune, .erasure, .notificationClaim, .agentSweep: nil
    }
  }

  /// The edit of a copy that the entry decides.
  package var copyEdit: CopyEditStamp? {
    switch self {
    case .write(_, let terms): terms.copyEdit
    case .conflict(let conflict): conflict.copyEdit
    case .copies(_, let edit): edit
    case .command, .settingsChange, .failedCheck, .failedBound, .questionPrune, .submission, .approval, .selectiveClaim,
      .erasure, .notificationClaim,
      .agentSweep:
      nil
    }
  }

  /// The kept write that the entry ends.
  package var settles: Revision? {
    switch self {
    case .write(_, let terms): terms.settles
    case .conflict(let conflict): conflict.replaces
    case .command, .copies, .settingsChange, .failedCheck, .failedBound, .questionPrune, .submission, .approval,
      .selectiveClaim, .erasure,
      .notificationClaim,
      .agentSweep:
      nil
    }
  }

  /// The kept edits that the entry ends together with ``settles``.
  var settledFollowers: [Revision] { if case .write(_, let terms) = self { terms.followers } else { [] } }

  var precedingWrites: [PrecedingWrite] { if case .write(_, let terms) = self { terms.preceding } else { [] } }

  /// The changes that the entry submits for approval.
  var pendingChanges: [PendingChange?] { submitted?.changes ?? [] }
  var submitted: Entry.Submission? { if case .submission(_, let submission) = self { submission } else { nil } }
  /// The question that the entry asks beside a completion.
  var completionQuestion: PlannedQuestion? { if case .write(_, let terms) = self { terms.question } else { nil } }
  var claimedCapability: UTF8String? { if case .selectiveClaim(_, let capability) = self { capability } else { nil } }
  var approvalPlan: ApprovalPlan? { if case .approval(_, let plan) = self { plan } else { nil } }
}

extension Command {
  /// The writes of a command that can have document writes. Nil for any other command.
  var writesThatMayBeDocuments: [KeyWrite]? {
    switch self {
    case .state(.write(let writes)), .task(.complete(_, _, let writes, _), _), .task(.write(_, let writes), _): writes
    case .state(.rewind(let rewind)) where rewind.effects.contains { !$0.effect.writes.isEmpty }: rewind.writes
    default: nil
    }
  }
}

extension [KeyWrite] {
  var hasPatch: Bool { contains { $0.document != nil } }
}
