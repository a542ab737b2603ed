extension SwarmMachine {
  var retention: HistoryRetention { core.settings.settings.retention }

  /// The journal time at which the horizon can next move, or needs a checkpoint to move to. Nil if time alone cannot
  /// move it.
  ///
  /// - Parameter kept: the journal's checkpoints, in ascending order.
  func nextExpiry(among kept: [HorizonPlan.Kept]) -> Int64? {
    guard let period = retention.milliseconds, core.hasHistory || floor < horizon else { return nil }
    let candidate = kept.first { $0.revision > horizon }
    if let candidate, let entries = retention.entries, core.revision - candidate.revision < entries { return nil }
    return (candidate ?? kept.last).map { Deadlines.after(Deadlines.after($0.time, period), 1) } ?? core.time
  }

  /// Whether all history has expired, apart from one tick after the entry `last`.
  func isQuiet(since last: HorizonPlan.Kept) -> Bool {
    guard let period = retention.milliseconds, retention.entries == nil else { return false }
    return core.revision == last.revision + 1 && core.time - last.time > period
  }

  /// Whether a checkpoint may move the horizon or the floor.
  var mayMoveHorizon: Bool {
    // In a swarm without history, a floor at the horizon is the sign that its checkpoint was erased. If that step was
    // interrupted, the floor must stay behind, so that retention repeats it.
    if retention.milliseconds != nil, !core.hasHistory { return false }
    return retention.isBounded || core.horizon.revision > floor
  }

  func planHorizon(among kept: [HorizonPlan.Kept]) -> HorizonPlan {
    HorizonPlan(
      kept: kept, floor: floor, horizon: core.horizon.revision, head: core.revision, time: core.time,
      retention: retention)
  }
}
