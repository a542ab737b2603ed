extension LandingMachine {
  /// Each comment names the event that ends the state. States without one end with `done`.
  package enum State: Equatable, Sendable {
    /// Join the landing queue, and wait until the commit to build on is known. Ends with `predicted`.
    case predicting
    /// Join the landing queue, and wait for its head and the landing lock. May end with `superseded` after a prediction.
    case awaitingTurn
    /// Write a new value to the fence, which invalidates the pushes of earlier lock holders. Ends with `fenced`.
    case fencing
    /// Read the target. Ends with `read`.
    case reading
    /// Merge the work with the tip, and commit the result on top of the tip. Ends with `built`.
    case building(tip: ObjectID)
    /// Find out which task has the next turn for these files. Ends with `priority`.
    case readingPriority([String])
    /// Wait for the next turn for these files, and keep it until the attempt ends.
    case takingPriority([String])
    /// Ends with `judged`, or with `superseded` before the turn has come.
    case passing(Gate, Candidate)
    /// Store the submission with its new review or approval.
    case recording(Submission)
    /// Find out whether the check also fails without the work. Ends with `judged`.
    case checkingTarget(tip: ObjectID, mayReuseResult: Bool)
    /// Record the candidate for the run's report, and confirm that the task's lease is still held.
    case verifying(Candidate)
    /// Move the target from the candidate's parent to the candidate, if the fence is unchanged. May end with `rejected`.
    case pushing(Candidate, fence: ObjectID)
    /// Leave the landing queue, and release the lock.
    case leaving
    case ended(Result)
  }

  package enum Event: Equatable, Sendable {
    case done
    /// The commit that will be the tip if all submissions ahead land.
    case predicted(ObjectID)
    /// The prediction has changed.
    case superseded
    case fenced(ObjectID)
    case read(TargetReading)
    case built(BuildResult)
    case priority(Priority)
    case judged(Verdict)
    /// The push failed or its result is unknown. The text is git's message.
    case rejected(String)
    /// The step could not be performed, and the attempt must end with this outcome.
    case aborted(AttemptOutcome)
  }

  package enum Priority: Equatable, Sendable {
    case free, own
    /// Another task has the next turn for these files.
    case taken([String])
  }

  package enum Result: Equatable, Sendable {
    case decided(AttemptOutcome)
    /// The work goes back to its author, with the merge from which to continue.
    case returned(Feedback, Merge?)

    /// The outcome of work that has no agent to go back to.
    package var outcome: AttemptOutcome {
      switch self {
      case .decided(let outcome): outcome
      case .returned(let feedback, _): .failed(feedback.description, mayRetry: true)
      }
    }
  }

  package struct Rules: Sendable {
    package var gates = [Gate.check, .approval]
    /// Identifies the reviewer, so that a stored review does not count for another one.
    package var reviewer = ""
    /// Whether candidates are built and checked before their turn.
    package var speculates = false
    /// Whether the author has already resolved a conflict.
    package var wasOvertaken = false
    /// Whether the task fails for good if the work does not pass.
    package var isLastChance = false

    package init() {}
  }
}
