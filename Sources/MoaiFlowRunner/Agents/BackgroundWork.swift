/// Decides whether an agent that has ended its turn needs a follow-up turn for the work that it left running.
///
/// A command may be a server that never exits. The runner therefore names each command once, and the agent decides
/// whether to wait for it.
struct BackgroundWork: Sendable {
  enum Decision {
    case followUp(prompt: String)
    case end(TurnEnding)
  }

  private static let followUpLimit = 20
  /// The most characters of one command in a prompt.
  private static let commandExcerpt = 300

  /// The descriptions of the running commands, by their IDs.
  var commands: [String: String] = [:]
  /// The IDs of the commands that have outlived a turn.
  private var noted: Set<String> = []
  /// The commands that the next follow-up names.
  private var reminders: [String] = []
  private var followUpCount = 0

  /// Adds the running commands to the next follow-up, even if they exit before it.
  mutating func noteRunningCommands() {
    let new = commands.filter { !noted.contains($0.key) }
    noted.formUnion(new.keys)
    reminders += new.values.sorted().map { "- \($0.prefix(Self.commandExcerpt))" }
  }

  /// Call this once the agent and all its subagents have ended their turns.
  ///
  /// - Parameter reports: the results of subagents that the agent has not read.
  mutating func decide(reports: [String] = [], isCancelled: Bool) -> Decision {
    noteRunningCommands()
    if reports.isEmpty, reminders.isEmpty { return .end(.finished) }
    if isCancelled { return .end(.interrupted) }
    guard followUpCount < Self.followUpLimit else {
      return .end(.failed("left subagents or commands running in more than \(Self.followUpLimit) turns"))
    }
    followUpCount += 1
    var paragraphs = reports
    if !reminders.isEmpty {
      paragraphs.append(
        """
        These commands were still running after you ended your turn:
        \(reminders.joined(separator: "\n"))
        If the task needs a command, wait for it in this turn and check its result. Do not end your turn to wait, \
        because that stops these commands. If you do not need them, just end your turn again.
        """)
      reminders = []
    }
    paragraphs.append(
      "Finish the task. Then write your closing message again in full, because only the last one is kept.")
    return .followUp(prompt: paragraphs.joined(separator: "\n\n"))
  }
}

extension TurnEnding {
  static let interrupted = TurnEnding.failed("was interrupted")
}
