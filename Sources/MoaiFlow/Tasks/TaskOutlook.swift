import MoaiCRDT

/// Why there is nothing for an agent to do now, or what there is: how the tasks stand, and who holds what others wait for.
public struct TaskOutlook: Sendable, Hashable {
  /// A task that somebody holds.
  public struct Holding: Sendable, Hashable {
    public let task: TaskID
    /// How it begins, for people.
    public let title: String
    public let agent: AgentID
    /// Milliseconds since the agent's last sign of life; nil: it is not registered, or was not heard.
    public let silence: Int64?
    /// How many tasks wait for this one.
    public let waiting: Int
  }

  /// Why the agent does not get a task that is ready, waiting or blocked.
  public enum Reason: String, Sendable, Hashable, CaseIterable {
    /// It is assigned to another agent.
    case assigned
    /// It needs capabilities that the agent does not have.
    case capabilities
    /// The agent holds as many tasks as it may.
    case capacity
    /// Others have its files.
    case files
    /// One of its ``TaskSpecification/limits`` is full.
    case limit
    /// It has used steps, so only a worker's handler can continue it.
    case steps
    /// It waits for a task that the agent holds.
    case own
    /// It waits for a vote.
    case vote
    /// Its time has not come.
    case time
    /// The proposal for which it waited was not approved, or its change was not applied.
    case rejected
    /// What it depends on died or was cancelled: somebody has to requeue that.
    case dependency
  }

  /// Those that nobody has claimed.
  public let ready: Int
  public let held: Int
  /// Until others are completed, for a vote, or for their time.
  public let waiting: Int
  /// Until somebody does something about what they depend on.
  public let blocked: Int
  /// All their attempts came to nothing: somebody has to requeue or cancel them.
  public let dead: Int
  public let completed: Int
  /// How many that are ready, waiting or blocked the agent does not get for each reason, as far as they were looked at. Of those that it
  /// could claim, and those that wait for tasks of others, there is none.
  public let reasons: [Reason: Int]
  /// Who has files that a ready task needs; nil: nobody, or it was not looked at.
  public let fileHolder: AgentID?
  /// What others hold, the most awaited first: the first ten.
  public let holdings: [Holding]
  /// An agent that has a ready task assigned to it, but is not registered or has failed.
  public internal(set) var absentAssignee: AgentID?
  /// How many ready tasks the agent can claim whenever their limits have room. They are worth waiting for.
  public internal(set) var limited = 0
  /// The name of a full limit that holds back such a task.
  public internal(set) var fullLimit: String?
  /// The most held, limited or unready tasks that were examined.
  var sampleSize = TaskOutlook.looks

  static let holdingLimit = 10
  /// The most tasks, or kinds of ready tasks, whose reasons are counted.
  static let looks = 1_000
  /// An empty claim examines fewer tasks, so that a large backlog does not slow down idle agents.
  static let claimSampleSize = 100
  /// The libraries' claims show no explanation. They need only the fields that do not depend on the sample.
  static let briefSampleSize = 1
}

extension TaskOutlook: CustomStringConvertible {
  /// In one sentence, as `3 tasks wait for "report hours", which cat holds, silent for 9 min`.
  public var description: String {
    func tasks(_ count: Int) -> String { count == 1 ? "1 task" : "\(count) tasks" }
    let isWhole = ready + waiting + blocked <= sampleSize
    var parts = Reason.allCases.compactMap { reason in
      reasons[reason].map { count in
        let such = example(of: reason).map { ", such as \($0)" } ?? ""
        return "\(isWhole ? "" : "at least ")\(tasks(count)) \(reason.words(for: count))\(such)"
      }
    }
    if let first = holdings.first(where: { $0.waiting > 0 }) {
      parts.append(
        "\(tasks(first.waiting)) \(first.waiting == 1 ? "waits" : "wait") for \(first.quotedTitle), which \(first.holder)"
      )
    } else if let first = holdings.first {
      parts.append("other agents are working on tasks such as \(first.quotedTitle), which \(first.holder)")
    }
    if let absentAssignee {
      parts.append(
        "a task is assigned to \(absentAssignee), which is not in the swarm now: assign it to another agent or to none")
    }
    if dead > 0 {
      parts.append("\(tasks(dead)) \(dead == 1 ? "is" : "are") dead: requeue or cancel \(dead == 1 ? "it" : "them")")
    }
    if parts.isEmpty, ready > 0 { return "\(tasks(ready)) \(ready == 1 ? "is" : "are") ready" }
    if parts.isEmpty, waiting > 0 { return "\(tasks(waiting)) \(waiting == 1 ? "waits" : "wait") for others" }
    // What others hold is named above.
    if parts.isEmpty, held > 0 { return "you hold \(held == 1 ? "the last task" : "the last \(held) tasks")" }
    if parts.isEmpty { return completed > 0 ? "all tasks have ended" : "there are no tasks yet" }
    return parts.joined(separator: "; ")
  }

  private func example(of reason: Reason) -> String? {
    reason == .files ? fileHolder?.description : reason == .limit ? fullLimit.map { StateValue($0).line } : nil
  }
}

extension TaskOutlook.Reason {
  /// What is said of so many tasks.
  fileprivate func words(for count: Int) -> String {
    let (are, need, wait) = count == 1 ? ("is", "needs", "waits") : ("are", "need", "wait")
    return switch self {
    case .assigned: "\(are) assigned to others"
    case .capabilities: "\(need) capabilities that you do not have"
    case .capacity: "\(are) ready, but you have reached your task limit"
    case .files: "\(need) files that other agents have reserved"
    case .limit: "\(wait) for a named limit that is full"
    case .steps: "\(need) a library's worker, which can continue from stored steps"
    case .own: "\(wait) for what you hold"
    case .vote: "\(wait) for a vote"
    case .time: "\(wait) for a later time"
    case .rejected: "\(are) blocked by a proposal that was not approved, or not applied"
    case .dependency: "\(are) blocked by a dead or cancelled task"
    }
  }
}

extension TaskOutlook.Holding {
  /// As JSON, so that nothing in it reads as a part of the sentence.
  fileprivate var quotedTitle: String { StateValue(title).line }
  fileprivate var holder: String {
    guard let silence, silence >= 60_000 else { return "\(agent) holds" }
    return "\(agent) holds, silent for \(silence / 60_000) min"
  }
}

/// The parts of a ``TaskOutlook`` that depend on the claim.
struct ClaimObstacles {
  var reasons: [TaskOutlook.Reason: Int] = [:]
  var fileHolder: AgentID?
  var absentAssignee: AgentID?
  var limited = 0
  var fullLimit: String?
}

extension SwarmState {
  /// Why an agent does not get the open tasks, and which agent holds files that a ready task needs.
  func reasonsAgainstTasks(
    for agent: AgentID, separatingFiles: Bool, selecting capability: UTF8String? = nil, declaringSteps: Bool = false,
    sampleSize: Int = TaskOutlook.looks
  ) -> ClaimObstacles {
    guard !tasks.demands.counts.isEmpty || !tasks.index.unready.isEmpty else { return ClaimObstacles() }
    let (capabilities, capacity) = ability(of: agent)
    let claimant = Claimant(capabilities, selecting: capability)
    let hasRoom = tasks.hasRoom(for: agent, capacity: capacity)
    let reserved = reservedByOthers(than: agent, separatingFiles: separatingFiles)

    var fileHolder: AgentID?
    var absentAssignee: AgentID?
    func reason(againstReady demand: ReadyDemands.Demand) -> TaskOutlook.Reason? {
      if let assignee = demand.assignee, assignee != agent {
        // An agent that has never registered may be a script that only claims.
        let hasGone = roster.rows.slot(of: assignee) != nil && roster[assignee].map { $0.failure != nil } ?? true
        if hasGone { absentAssignee = min(absentAssignee ?? assignee, assignee) }
        return .assigned
      }
      if !claimant.accepts(demand.capabilities.map { UTF8String($0) }) { return .capabilities }
      if demand.usesSteps, !declaringSteps { return .steps }
      if !hasRoom { return .capacity }
      guard let holder = tasks.holder(of: demand.files, among: reserved) else { return nil }
      // A worker that stops when it is idle must know whether it waits for its own agent.
      if fileHolder == nil || holder == agent { fileHolder = holder }
      return .files
    }
    func reason(againstUnready task: TaskRecord) -> TaskOutlook.Reason? {
      if task.state == .blocked { return task.approval == .refused ? .rejected : .dependency }
      if task.missing == 0 { return .time }
      if task.specification.dependencies.contains(where: { tasks[$0]?.lease?.agent == agent }) { return .own }
      return task.specification.approval != nil && task.approval == .open ? .vote : nil
    }

    var reasons: [TaskOutlook.Reason: Int] = [:]
    var (limited, looksLeft) = (0, sampleSize)
    var fullLimit: UTF8String?
    // Workers decide by `limited` and `fileHolder` whether to stop, so these do not depend on the sample.
    for (demand, count) in tasks.demands.counts.prefix(TaskOutlook.looks) {
      if let reason = reason(againstReady: demand) {
        reasons[reason, default: 0] += count
      } else if let own = tasks.demands.limited[demand] {
        limited += own.count
        for (names, count) in own.byNames.prefix(looksLeft) {
          looksLeft -= 1
          guard let name = tasks.limiter.firstFull(of: names) else { continue }
          reasons[.limit, default: 0] += count
          fullLimit = min(fullLimit ?? name, name)
        }
      }
    }
    for id in tasks.index.unready.prefix(sampleSize) {
      if let reason = tasks[id].flatMap(reason(againstUnready:)) { reasons[reason, default: 0] += 1 }
    }
    return ClaimObstacles(
      reasons: reasons, fileHolder: fileHolder, absentAssignee: absentAssignee, limited: limited,
      fullLimit: fullLimit?.string)
  }
}
