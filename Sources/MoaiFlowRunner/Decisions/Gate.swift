import MoaiFlowWorkspace

/// A condition that work must meet before its task is completed. A candidate passes its gates in this order.
package enum Gate: String, Sendable, CustomStringConvertible {
  case check, taskCheck, review, approval

  package var description: String {
    switch self {
    case .check: "the check"
    case .taskCheck: "the task's check"
    case .review: "the review"
    case .approval: "the approval"
    }
  }

  /// Whether the gate waits for an agent or a person. Such a gate runs outside the landing queue.
  package var isJudgement: Bool { self == .review || self == .approval }

  /// Identifies what passing this gate proves. Nil if the candidate does not need the gate.
  ///
  /// A check holds for one commit. A judgement holds for the same changes on any tip, because in a busy run an approved
  /// commit would never still be current.
  func clearance(for candidate: Candidate, reviewer: String) -> String? {
    func digest(_ changes: [FileChange]) -> String {
      SmallFile.name(for: changes.map { "\($0.path) \($0.old ?? "-") \($0.new ?? "-")" }.joined(separator: "\0"))
    }
    return switch self {
    case .check, .taskCheck: "\(rawValue) \(candidate.commit)"
    case .review: "\(rawValue) \(reviewer) \(digest(candidate.changes))"
    case .approval: candidate.protectedChanges.isEmpty ? nil : "\(rawValue) \(digest(candidate.protectedChanges))"
    }
  }
}

/// The result of a ``Gate``.
package enum Verdict: Equatable, Sendable {
  case passed
  /// A check failed, and then passed on the same commit.
  case flaky(CommandFailure)
  /// The check passed, but its output shows that it proves less than without the work.
  case weakened(finding: String, needsApproval: Bool)
  case failed(CommandFailure)
  /// The reviewer asks for changes.
  case objection(String)
  /// A person said no.
  case refused
  case unanswered

  /// Runs a check until it passes, at most `retries` more times.
  package static func ofCheck(retries: Int, _ run: () throws -> CommandFailure?) rethrows -> Verdict {
    guard var failure = try run() else { return .passed }
    for _ in 0..<retries {
      guard let next = try run() else { return .flaky(failure) }
      failure = next
    }
    return .failed(failure)
  }
}
