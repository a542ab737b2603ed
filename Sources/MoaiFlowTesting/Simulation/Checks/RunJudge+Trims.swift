import MoaiFlow

extension RunJudge {
  /// The horizon moves only to where everything that had to stay readable lay behind it, by the settings and the time of
  /// some moment between there and the entry: it is decided shortly before it is written (rule §6.4).
  mutating func judgeTrim(of entry: Entry, at revision: Revision, _ chronicle: Chronicle) {
    guard let floor = entry.newHorizon else { return }
    statistics.trims += 1
    guard entry.author == .journal, (1..<revision).contains(floor) else {
      return violation("§6.4", "entry \(revision) of \(entry.author) moves the horizon to \(floor)")
    }
    judgeTraces(behind: floor, entry, chronicle)
    // Who lets go of all history by hand needs no reason.
    if entry.release == .answers { return }
    // The tick that shows a quiet swarm's history to be expired goes with that history.
    let isAfterTick = chronicle.entries[Int(floor) - 1].0.action == .command(.journal(.tick))
    let since = chronicle.moments[Int(isAfterTick ? floor - 1 : floor)].time
    let isDue = (floor..<revision).contains { head in
      let moment = chronicle.moments[Int(head)]
      let retention = moment.retention
      return retention.isBounded && retention.entries.map { head - floor >= $0 } ?? true
        && retention.milliseconds.map { moment.time - since > $0 } ?? true
    }
    if !isDue { violation("§6.4", "entry \(revision) moves the horizon to \(floor) too early") }
  }

  /// Nothing is left of keys that are gone and that no entry behind the horizon has named.
  private mutating func judgeTraces(behind floor: Revision, _ entry: Entry, _ chronicle: Chronicle) {
    for (key, revision) in chronicle.named where revision <= floor && chronicle.model.keys[key] == nil {
      if chronicle.replay.remembers(key) {
        violation("§4.10", "\(key) was deleted, and is remembered behind the horizon \(floor)")
      }
    }
  }
}
