/// The hexadecimal ID of a git commit or tree.
package typealias ObjectID = String

/// One action that ``AttemptMachine`` asks its caller to perform.
///
/// The comment on each case names the ``AttemptEvent`` that reports its success. Cases without one report `done`.
package enum AttemptEffect: Equatable, Sendable {
  /// Save the work that a crashed attempt left in this slot.
  case saveLeftovers
  /// Read the target's tip, and look for this task's commit in its history. Reports `target`.
  case readTarget
  /// Replace the agent's folder with a checkout of this commit, and run the setup command.
  case resetFolder(to: ObjectID)
  /// Reports `agentEnded`.
  case runAgent(Feedback?, timeout: Duration)
  /// Store the agent's folder under a ref of the project. Reports `saved`.
  case saveWork(note: String)
  /// Put a merge of the agent's work with the target into the agent's folder.
  case updateFolder(Merge)
  /// Take a place in the runner's ``CheckQueue``, and wait until the commit to build on is known. Reports `predicted`.
  case joinQueue
  /// Wait until all attempts ahead have left the queue. May report `superseded`.
  case awaitTurn
  /// Wait for the target's landing lock.
  case lock
  /// Release the landing lock, and leave the queue.
  case unlock
  /// Write a new value to the target's fence ref, which invalidates the pushes of earlier lock holders. Reports `fenced`.
  case writeFence
  /// Merge the work with the tip, and commit the result on top of the tip. Reports `built`.
  case buildCandidate(work: ObjectID, tip: ObjectID)
  /// Run the check on a clean checkout of this commit. Reports `checked`, or `superseded` while queued.
  case check(ObjectID)
  /// Have the reviewer judge the candidate's changes. Reports `reviewed`.
  case review(Candidate)
  /// Ask a person whether the candidate may change protected files. Reports `answered`.
  case askApproval(Candidate)
  /// Confirm with the hub that the task's lease is still held.
  case verifyLease
  /// Move the target from the candidate's parent to the candidate, if the fence is unchanged. May report `pushRejected`.
  case push(Candidate, fence: ObjectID)
  /// Complete, fail or release the task.
  case report(AttemptOutcome)
  /// Delete the ref of work that has landed.
  case discardSavedWork
}

/// The result of an ``AttemptEffect``.
package enum AttemptEvent: Equatable, Sendable {
  case done
  case target(tip: ObjectID, landed: ObjectID?)
  case agentEnded(AgentEnding, elapsed: Duration)
  case saved(Work)
  case fenced(ObjectID)
  case built(BuildResult)
  /// Nil if the check passed.
  case checked(CommandFailure?)
  case answered(isApproved: Bool)
  /// Nil if the reviewer approves.
  case reviewed(objection: String?)
  /// The commit that will be the tip if all attempts ahead land.
  case predicted(ObjectID)
  /// The prediction has changed.
  case superseded
  /// The push failed or its result is unknown. The text is git's message.
  case pushRejected(String)
  /// The effect could not be performed, and the attempt must end with this outcome.
  case aborted(AttemptOutcome)
}

package enum AgentEnding: Equatable, Sendable {
  /// The agent wants its work landed. It may have explained why the task needs no change.
  case finished(noChangeReason: String?)
  /// The provider's usage limit is reached, or the provider is unavailable.
  case limitReached
  case failed(CommandFailure)
}

/// A command that did not succeed.
package struct CommandFailure: Equatable, Sendable {
  /// A predicate such as "exited with 1".
  package var summary: String
  /// The path of the file with the command's output.
  package var log: String

  package init(summary: String, log: String) { (self.summary, self.log) = (summary, log) }

  /// A sentence without the command's output, which must stay out of the journal.
  func text(about subject: String) -> String { "\(subject) \(summary) (output in \(log))" }
}

/// A snapshot of the agent's folder.
package struct Work: Equatable, Sendable {
  package var commit: ObjectID
  /// The files of the last conflict that the agent has not resolved.
  package var unresolved: [String]

  package init(commit: ObjectID, unresolved: [String] = []) { (self.commit, self.unresolved) = (commit, unresolved) }
}

/// The result of merging work with the target's tip.
package struct Merge: Equatable, Sendable {
  package var tip: ObjectID
  /// Conflicting files have conflict markers in this tree.
  package var tree: ObjectID
  package var conflicts: [String]
  /// The versions of the conflicting files, in the format of `git ls-files --stage`.
  package var conflictEntries: [String]

  package init(tip: ObjectID, tree: ObjectID, conflicts: [String] = [], conflictEntries: [String] = []) {
    (self.tip, self.tree, self.conflicts, self.conflictEntries) = (tip, tree, conflicts, conflictEntries)
  }
}

/// A commit on top of the target's tip that lands if it passes the check.
package struct Candidate: Equatable, Sendable {
  package var commit: ObjectID
  package var merge: Merge
  package var changes: [FileChange]
  package var protectedChanges: [FileChange]

  package init(commit: ObjectID, merge: Merge, changes: [FileChange] = [], protectedChanges: [FileChange] = []) {
    (self.commit, self.merge, self.changes, self.protectedChanges) = (commit, merge, changes, protectedChanges)
  }
}

/// The difference between two trees in one file.
package struct FileChange: Equatable, Sendable {
  package var path: String
  /// The file's mode and blob ID. Nil if the file does not exist on that side.
  package var old: String?
  package var new: String?

  package init(path: String, old: String?, new: String?) { (self.path, self.old, self.new) = (path, old, new) }
}

package enum BuildResult: Equatable, Sendable {
  case candidate(Candidate)
  case conflict(Merge)
  /// The work adds nothing to the tip.
  case empty
  case rejectedByHook(Merge, CommandFailure)
}

/// Why work goes back to its author.
package enum Feedback: Equatable, Sendable, CustomStringConvertible {
  case conflict([String])
  case checkFailed(CommandFailure)
  case hookFailed(CommandFailure)
  case rejected(objection: String)
  case noChanges

  package var description: String {
    switch self {
    case .conflict(let files): "merge conflict in \(files.summarized)"
    case .checkFailed(let failure): failure.text(about: "the check")
    case .hookFailed(let failure): failure.text(about: "a commit hook")
    case .rejected(let objection): "the reviewer asked for changes: \(objection.oneLine(bytes: 500))"
    case .noChanges: "no files were changed"
    }
  }
}

package enum AttemptOutcome: Equatable, Sendable, CustomStringConvertible {
  case landed(ObjectID)
  /// Another attempt has landed the task.
  case alreadyLanded(ObjectID)
  case needsNoChange(reason: String)
  case failed(String, mayRetry: Bool)
  /// The provider's usage limit is reached, or the provider is unavailable. The task is released.
  case paused
  /// The run's budget is used up. The task is released.
  case outOfBudget
  /// The user stopped the run. The task is released.
  case interrupted
  /// The task was cancelled, or its lease expired.
  case leaseLost
  /// A problem that no task can fix. The task is released and the run stops.
  case halted(String)

  /// Whether the task is completed.
  var isCompletion: Bool {
    switch self {
    case .landed, .alreadyLanded, .needsNoChange: true
    default: false
    }
  }

  /// The outcome in one word.
  var phase: String {
    switch self {
    case .landed, .alreadyLanded: "landed"
    case .needsNoChange: "completed"
    case .failed: "failed"
    case .paused: "paused"
    case .outOfBudget, .interrupted, .leaseLost, .halted: "stopped"
    }
  }

  /// The task's commit on the target, if it has one.
  package var commit: ObjectID? {
    switch self {
    case .landed(let commit), .alreadyLanded(let commit): commit
    default: nil
    }
  }

  package var description: String {
    switch self {
    case .landed(let commit): "landed as \(commit.abbreviated)"
    case .alreadyLanded(let commit): "already landed as \(commit.abbreviated)"
    case .needsNoChange(let reason): "needs no change: \(reason)"
    case .failed(let reason, _): "failed: \(reason)"
    case .paused: "paused until the provider accepts requests again"
    case .outOfBudget: "stopped: the budget is used up"
    case .interrupted: "interrupted"
    case .leaseLost: "stopped: the task was cancelled or its lease expired"
    case .halted(let reason): "stopped: \(reason)"
    }
  }
}

extension ObjectID {
  package var abbreviated: String { String(prefix(10)) }
}

extension [String] {
  /// The first names, such as "a, b, c and 4 more".
  var summarized: String { prefix(5).joined(separator: ", ") + (count > 5 ? " and \(count - 5) more" : "") }
}
