/// The runner's fixed limits. docs/Runner.md lists the main ones for users.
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
  /// The most bytes of a check's output, or of one dependency's result, in a prompt.
  package static let promptExcerpt = 16 << 10
  /// A transcript keeps this many bytes of an agent's and a check's output.
  package static let transcriptBytes = 8 << 20
  package static let transcriptEntry = 32 << 10
  package static let transcriptDiff = 256 << 10
  /// The transcripts of older runs are deleted.
  package static let runCount = 500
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

  package static let agentCount = 4
  package static let checkJobCount = 16
  package static let jobCount = 32
  /// The number of slots of one project on one machine, for all runners together.
  package static let slotCount = 64
  /// How many attempts may wait for approval without occupying one of the jobs.
  package static let waitingAttempts = 8
  package static let approvalTimeout = Duration.seconds(86_400)
  /// The time between SIGINT and SIGKILL when a command is stopped.
  package static let stopGrace = Duration.seconds(5)
  /// The run stops if the hub is unreachable for this long.
  package static let hubOutage = Duration.seconds(300)
  package static let gitTimeout = Duration.seconds(600)
}
