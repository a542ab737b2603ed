import MoaiFlow

/// The work that an agent has handed in. It is stored, so that a later attempt can land it or continue from it.
package struct Submission: Equatable, Sendable {
  package enum State: String, CaseIterable, Sendable {
    /// The work can land without another turn of an agent.
    case finished
    /// The next attempt's agent starts with this work in its folder.
    case unfinished
  }

  /// A commit whose parent is the commit on which the agent worked.
  package var work: ObjectID
  package var state = State.finished
  package var summary = ""
  /// The agent's own subject for the commit.
  var subject: String?
  package var noChangeReason: String?
  /// The reviews and approvals that this work has received. See ``Gate/clearance(for:reviewer:)``.
  package var clearances: [String] = []

  package init(work: ObjectID) { self.work = work }

  static let form = JSONRecord<Submission>(.field("work", \.work, .string)) { Submission(work: $0) }
    .adding(\.state) { .field("state", $0, .word) }
    .adding(\.summary) { .field("summary", $0, .string) }
    .adding(\.subject) { .optional("subject", $0, .string) }
    .adding(\.noChangeReason) { .optional("no_change", $0, .string) }
    .adding(\.clearances) { .some("clearances", $0, .string) }
}

/// A snapshot of the agent's folder.
package struct Work: Equatable, Sendable {
  package var commit: ObjectID
  /// The files of the last conflict that the agent has not resolved.
  package var unresolved: [String]
  package var hasChanges = true
  var tree: ObjectID?
  /// The subject of the agent's last commit, if it made one.
  var subject: String?

  package init(commit: ObjectID, unresolved: [String] = []) {
    self.commit = commit
    self.unresolved = unresolved
  }
}

/// The target branch, as far as it concerns one task.
package struct TargetReading: Equatable, Sendable {
  package var tip: ObjectID
  /// The commit that has brought the task's work into the tip's history.
  package var landed: ObjectID?
  /// Says which dependency's code the tip lacks.
  package var missingDependency: String?

  package init(tip: ObjectID) { self.tip = tip }

  /// The outcome, if the target alone decides it.
  var outcome: AttemptOutcome? {
    landed.map(AttemptOutcome.alreadyLanded) ?? missingDependency.map { .blocked(.dependency, reason: $0) }
  }
}
