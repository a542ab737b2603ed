/// The runner's fixed limits. docs/runner/RunAPlan.md lists the main ones for users.
package enum RunnerLimits {
  /// `git merge-tree --write-tree` first appeared in this version.
  package static let gitVersion = [2, 38]
  /// No attempt starts, and running commands are stopped, with fewer free bytes than this.
  package static let freeSpace: UInt64 = 200 << 20
  /// The most bytes of new and changed files that one attempt stores in the project's repository.
  package static let savedBytes = 500 << 20
  /// The most bytes of untracked files that are copied into each checkout.
  package static let copiedBytes = 64 << 20
  /// A log keeps this many bytes from the start of a command's output, and ``logTail`` bytes from its end.
  package static let logHead = 1 << 20
  package static let logTail = 256 << 10
  /// Older logs are deleted.
  package static let logCount = 500
  /// The most bytes of an agent's summary.
  package static let summaryBytes = 4_000
  /// The most files, findings or tasks in one list of a prompt or a report.
  package static let listLength = 30
  /// The most bytes of a check's output, or of the summaries of all dependencies, in a prompt.
  package static let promptExcerpt = 16 << 10
  /// The bytes of a plan's context in one prompt.
  static let planExcerpt = 20 << 10
  /// A transcript keeps this many bytes of an agent's and a check's output.
  package static let transcriptBytes = 8 << 20
  package static let transcriptEntry = 32 << 10
  package static let transcriptDiff = 256 << 10
  /// The transcripts of older attempts are deleted.
  package static let attemptCount = 500
  /// The records of older runs are deleted, except for the latest run of each plan and target.
  package static let runCount = 10
  /// The most records of runs, including those exceptions.
  package static let keptRunCount = 100
  /// The most task IDs in the record of a run.
  package static let runTaskCount = 10_000
  /// A longer line from a client is skipped.
  package static let messageBytes = 32 << 20
  /// The most messages from people that wait for one agent.
  package static let waitingMessages = 20

  /// The pause after a provider's first outage. It doubles with each further one, up to `--pause`.
  package static let firstBackoff = Duration.seconds(15)
  /// The run stops after this many outages in a row.
  package static let outageCount = 8
  /// Three failures in a row within this time each count as a usage limit.
  package static let quickFailure = Duration.seconds(10)

  /// How many tasks the agents of one task may add. Those tasks may add none.
  static let followUps = 10
  package static let agentCount = 4
  package static let checkJobCount = 16
  package static let jobCount = 32
  /// The number of slots of one project on one machine, for all runners together.
  package static let slotCount = 64
  /// How many attempts may wait for approval or for files without occupying one of the jobs.
  package static let waitingAttempts = 8
  package static let approvalTimeout = Duration.seconds(86_400)
  /// The time between SIGINT and SIGKILL when a command is stopped.
  package static let stopGrace = Duration.seconds(5)
  /// The run stops if the hub is unreachable for this long.
  package static let hubOutage = Duration.seconds(300)
  /// The run stops if the remote is unreachable for this long, and no agent is working.
  package static let remoteOutage = Duration.seconds(300)
  /// The same for a local target that is checked out.
  package static let localTargetWait = Duration.seconds(10)
  package static let gitTimeout = Duration.seconds(600)
}
