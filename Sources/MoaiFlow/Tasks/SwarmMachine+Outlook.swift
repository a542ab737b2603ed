import MoaiCRDT

extension SwarmMachine {
  func outlook(
    for agent: AgentID, separatingFiles: Bool = false, selecting capability: UTF8String? = nil,
    declaringSteps: Bool = false, sampleSize: Int = TaskOutlook.looks
  ) -> TaskOutlook {
    let tasks = core.tasks
    var awaited: [(waiting: Int, task: TaskID)] = []
    for (holder, held) in tasks.held where holder != agent {
      guard awaited.count < sampleSize else { break }
      for id in held.prefix(sampleSize - awaited.count) { awaited.append((tasks.awaiting(id), id)) }
    }
    let first = awaited.sorted { ($1.waiting, $0.task) < ($0.waiting, $1.task) }.prefix(TaskOutlook.holdingLimit)
    let holdings = first.compactMap { waiting, id -> TaskOutlook.Holding? in
      guard let record = tasks[id], let holder = record.lease?.agent else { return nil }
      return TaskOutlook.Holding(
        task: id, title: record.specification.label, agent: holder,
        silence: health.standing(of: holder, at: instant.monotonic)?.silence, waiting: waiting)
    }
    func count(_ state: TaskState) -> Int { tasks.counts[state] ?? 0 }
    let found = core.reasonsAgainstTasks(
      for: agent, separatingFiles: separatingFiles, selecting: capability, declaringSteps: declaringSteps,
      sampleSize: sampleSize)
    return TaskOutlook(
      ready: count(.ready), held: count(.leased), waiting: count(.waiting), blocked: count(.blocked),
      dead: count(.dead), completed: count(.completed), reasons: found.reasons, fileHolder: found.fileHolder,
      holdings: holdings, absentAssignee: found.absentAssignee, limited: found.limited, fullLimit: found.fullLimit,
      sampleSize: sampleSize)
  }

  // MARK: Silent holders

  /// How long, in milliseconds, an agent counts as idle that has found nothing: until those who were asked for it must have answered, and
  /// somebody has looked whether they did.
  private var idleness: Int64 {
    [health.grace, options.pauseLimit, options.pauseLimit].reduce(options.answerWithin, Deadlines.after)
  }

  /// Asks those who hold what somebody waits for, and are silent, whether they are there (rule §7.6).
  ///
  /// - Returns: those who have not answered.
  mutating func askSilentHolders() -> [HealthTracker.Suspect] {
    let now = instant.monotonic
    idle.forget(before: now - idleness)
    let doClaimersWait = !waitQueues[.tasks].isEmpty
    func isQuiet(_ agent: AgentID) -> Bool { health.isQuiet(agent, for: options.askAfter, at: now) }
    func isBusy(_ agent: AgentID) -> Bool { core.tasks.held[agent]?.isEmpty == false }
    var quiet = Set(
      core.tasks.held.filter { agent, held in
        isQuiet(agent)
          && (doClaimersWait || idle.hasOther(than: agent, isBusy: isBusy)
            || held.contains { core.tasks.awaiting($0) > 0 })
      }.keys)
    for waiting in reservationQueue.waiting {
      if let taken = core.reservations.obstacle(to: waiting.request, by: waiting.agent, core.tasks),
        isQuiet(taken.agent)
      {
        quiet.insert(taken.agent)
      }
    }
    // The answer may be given to another hub.
    return health.ask(quiet.sorted(), patience: options.answerWithin + health.grace, at: now)
  }

  /// What others should know of a holder that is silent, the first ten.
  func silentHolders(but reader: AgentID) -> [CatchUpItem] {
    let now = instant.monotonic
    let quiet = core.tasks.held.keys.filter { $0 != reader && health.isQuiet($0, for: options.askAfter, at: now) }
    return quiet.sorted().prefix(TaskOutlook.holdingLimit).map { agent in
      let held = (core.tasks.held[agent] ?? []).sorted()
      return CatchUpItem(
        silent: agent, for: health.standing(of: agent, at: now)?.silence ?? 0,
        holding: held.prefix(TaskOutlook.holdingLimit).compactMap { id in core.tasks[id].map { (id, $0.specification) }
        },
        awaitedBy: held.reduce(0) { $0 + core.tasks.awaiting($1) })
    }
  }
}

extension Swarm {
  /// Why a claim found nothing.
  package func outlook(
    for agent: AgentID, separatingFiles: Bool, capability: String?, declaringSteps: Bool, isBrief: Bool
  ) -> TaskOutlook {
    step {
      $0.outlook(
        for: agent, separatingFiles: separatingFiles, selecting: capability.map { UTF8String($0) },
        declaringSteps: declaringSteps, sampleSize: isBrief ? TaskOutlook.briefSampleSize : TaskOutlook.claimSampleSize)
    }
  }
}
