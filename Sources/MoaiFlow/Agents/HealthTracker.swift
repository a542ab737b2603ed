import HeapModule
import MoaiCRDT

/// The health of all agents of a swarm as one hub sees it: a pure value that takes signs and instants, and says what has
/// changed and whom to declare failed (rules §7.2 to §7.4).
///
/// Instants are milliseconds of a clock that never goes back. A sign costs O(1); looking costs what has come due, not what is
/// there: each agent has one next look.
package struct HealthTracker: Sendable {
  private struct Watched: Sendable {
    let incarnation: Revision
    var detector: FailureDetector
    /// The journal says so; no silence is needed, and only a recovery ends it.
    var isDeclared: Bool
    /// The instant of the last sign; nil: this hub has heard none.
    var lastSign: Int64?
    var heartbeat = Heartbeat()
    /// Since when its progress is what it is.
    var progressedAt: Int64
    /// What others were told last.
    var told: Told
    /// When it is looked at next; looks for other instants are stale.
    var lookAt: Int64?
    /// Since when it seems to have failed, while another hub may still say that it heard it.
    var suspectedAt: Int64?
    /// Until when somebody vouches for it: its silence is seen, and it is not declared failed for that.
    var vouchedUntil: Int64?
    /// Until when it counts as having announced its silence, unless it speaks.
    var trustedUntil: Int64?

    var health: AgentHealth { isDeclared ? .failed : min(detector.health, .critical) }
  }

  private struct Told: Sendable, Hashable {
    let health: AgentHealth
    let isStuck: Bool
  }

  private struct Look: Comparable, Sendable {
    let instant: Int64
    let agent: AgentID
    let incarnation: Revision

    static func < (left: Self, right: Self) -> Bool {
      left.instant == right.instant ? left.agent < right.agent : left.instant < right.instant
    }
  }

  /// Somebody who was silent for too long.
  struct Suspect: Sendable, Hashable {
    let agent: AgentID
    let incarnation: Revision
    /// Milliseconds since the last sign; nil: this hub has heard none.
    let silence: Int64?
  }

  /// Intervals for which an agent's progress may stay the same. Lowering it calls slow work stuck.
  static let stuckIntervals: Int64 = 20
  /// How long, in milliseconds, an agent is waited for whose client has gone. Raising it lets others wait longer for what it holds;
  /// lowering it takes that from clients that are only started again.
  package static let absence: Int64 = 20_000
  /// How soon a declaration that did not come about is made again, in milliseconds.
  static let retry: Int64 = 1_000
  /// ``grace`` where several hubs serve a swarm: twice as long as it is between two looks, after which others are told.
  package static let neighbourGrace: Int64 = 2_000
  /// How often, in milliseconds, other hubs are told again of silence that is still to come: one may have started since. Raising it
  /// lets that one declare agents failed that have said that they would be silent.
  static let repetition: Int64 = 10_000

  private(set) var detection: FailureDetection
  /// Longer between two looks than this, in milliseconds, and the hub itself was away.
  let pauseLimit: Int64
  /// How long, in milliseconds, a suspect is given for a sign that another hub heard; 0: there is no other. Raising it lets the
  /// leases of the dead go later.
  var grace: Int64 = 0
  private var agents: [AgentID: Watched] = [:]
  /// Who was heard by this hub since the last two times that others were told.
  private var heard: [Set<AgentID>] = [[], []]
  /// Whose silence was announced to this hub, by themselves or by somebody who vouches for them.
  private var announcers: Set<AgentID> = []
  /// When others were last told of all of them.
  private var repeatedAt: Int64?
  private var looks = Heap<Look>()
  private var advancedAt: Int64?

  /// The connections that agents keep for as long as their clients live.
  private struct Connections: Sendable {
    var count = 0
    /// When the last one ended.
    var endedAt: Int64?
  }

  private var connections: [AgentID: Connections] = [:]
  /// Who was asked whether it is there, and when.
  private var asked: [AgentID: Int64] = [:]

  init(_ detection: FailureDetection, pauseLimit: Int64) {
    self.detection = detection
    self.pauseLimit = pauseLimit
  }

  /// Watches an incarnation from now on, in place of an older one.
  mutating func admit(_ agent: AgentID, incarnation: Revision, interval: Int64, isFailed: Bool, at now: Int64) {
    // From here on somebody has to look.
    if advancedAt == nil { advancedAt = now }
    connections[agent]?.endedAt = nil
    let detector = FailureDetector(detection, interval: interval, at: now)
    agents[agent] = Watched(
      incarnation: incarnation, detector: detector, isDeclared: isFailed, progressedAt: now,
      told: Told(health: isFailed ? .failed : .healthy, isStuck: false))
    look(at: agent, after: now)
  }

  /// Suspects all agents in another way from now on.
  mutating func detect(by detection: FailureDetection, at now: Int64) {
    guard detection != self.detection else { return }
    self.detection = detection
    for agent in watched {
      agents[agent]?.detector.kind = detection
      look(at: agent, at: now)
    }
  }

  mutating func dismiss(_ agent: AgentID) {
    agents[agent] = nil
    if connections[agent]?.count == 0 { connections[agent] = nil }
  }

  // MARK: Clients that leave

  /// Notes that a client speaks for the agent, over a connection that ends when the client does.
  mutating func connect(_ agent: AgentID) {
    connections[agent, default: Connections()].count += 1
    connections[agent]?.endedAt = nil
  }

  /// Notes that such a connection has ended. Unless the client comes back, or says something else, the agent has gone.
  mutating func disconnect(_ agent: AgentID, at now: Int64) {
    guard let count = connections[agent]?.count, count > 0 else { return }
    connections[agent]?.count = count - 1
    guard count == 1 else { return }
    guard agents[agent] != nil else { return connections[agent] = nil }
    connections[agent]?.endedAt = now
    look(at: agent, at: now + HealthTracker.absence)
  }

  /// When an agent counts as gone whose client has left; nil: it has not.
  private func goneAt(_ agent: AgentID, _ watched: Watched) -> Int64? {
    connections[agent]?.endedAt.map { max($0, watched.lastSign ?? $0) + HealthTracker.absence }
  }

  // MARK: Silent holders

  /// Whether an agent that holds something would be asked whether it is there: it has said nothing for so long, or does not get on.
  func isQuiet(_ agent: AgentID, for limit: Int64, at now: Int64) -> Bool {
    guard let watched = agents[agent], !watched.isDeclared else { return false }
    return watched.detector.silence(at: now) >= limit || isStuck(watched, at: now)
  }

  /// Asks quiet agents whether they are there, because somebody waits for what they hold. Any sign is an answer.
  ///
  /// - Returns: those that were asked `patience` ago, and have not answered.
  mutating func ask(_ quiet: [AgentID], patience: Int64, at now: Int64) -> [Suspect] {
    var suspects: [Suspect] = []
    var asked: [AgentID: Int64] = [:]
    for agent in quiet {
      guard let watched = agents[agent] else { continue }
      var since = self.asked[agent] ?? now
      // It has answered, and is quiet for another reason: it does not get on.
      if let sign = watched.lastSign, sign > since { since = now }
      asked[agent] = since
      guard now - since >= patience else { continue }
      suspects.append(
        Suspect(agent: agent, incarnation: watched.incarnation, silence: watched.lastSign.map { now - $0 }))
    }
    self.asked = asked
    return suspects
  }

  /// Vouches for an agent that thinks: it is not declared failed for its silence alone, for so many milliseconds.
  mutating func vouch(for agent: AgentID, milliseconds: Int64, at now: Int64) {
    agents[agent]?.vouchedUntil = now + milliseconds
    guard grace > 0, agents[agent] != nil else { return }
    announcers.insert(agent)
    heard[0].insert(agent)
  }

  /// The same for what another hub was told. What this one was told itself may last longer.
  mutating func take(_ vouching: ForwardedGracePeriod, at now: Int64) {
    let end = now + min(vouching.milliseconds, Heartbeat.longestBusy)
    if let known = agents[vouching.agent], known.vouchedUntil ?? .min < end {
      agents[vouching.agent]?.vouchedUntil = end
    }
  }

  /// Vouches until the agent is heard, for one that may have announced its silence to somebody else.
  mutating func trust(_ agent: AgentID, milliseconds: Int64, at now: Int64) {
    agents[agent]?.trustedUntil = now + min(milliseconds, Heartbeat.longestBusy)
  }

  /// Until when an agent is trusted; nil: it is not.
  subscript(trustOf agent: AgentID) -> Int64? {
    get { agents[agent]?.trustedUntil }
    set { agents[agent]?.trustedUntil = newValue }
  }

  /// Whether the last connection has ended that the agent kept for as long as its client lived.
  func isDisconnected(_ agent: AgentID) -> Bool { connections[agent]?.endedAt != nil }

  /// Whether the agent was heard just now, whatever the journal says.
  ///
  /// - Parameter accusedAt: when this hub began to declare it failed; nil: it did not.
  func isSpeaking(_ agent: AgentID, since accusedAt: Int64?, at now: Int64) -> Bool {
    guard let watched = agents[agent], let sign = watched.lastSign else { return false }
    return accusedAt.map { sign >= $0 } ?? (now - sign < watched.detector.interval)
  }

  /// Takes a sign of life; returns what changed by it. Of an agent that is not watched nothing is kept.
  mutating func hear(_ agent: AgentID, _ heartbeat: Heartbeat? = nil, at now: Int64) -> HealthReport? {
    guard let index = agents.index(forKey: agent) else { return nil }
    if grace > 0 {
      heard[0].insert(agent)
      if heartbeat?.busyMilliseconds ?? 0 > 0 { announcers.insert(agent) }
    }
    return hear(agent, index, heartbeat, at: now)
  }

  /// Takes what another hub heard; what was heard here since is newer.
  mutating func hear(_ sign: ForwardedHeartbeat, at now: Int64) -> HealthReport? {
    let instant = now - sign.silence
    guard let index = agents.index(forKey: sign.agent), agents.values[index].lastSign ?? .min < instant else {
      return nil
    }
    return hear(sign.agent, index, sign.heartbeat, at: instant)
  }

  /// Who was heard lately, and how long ago, and for whom somebody vouches. Each is told twice, since a message may be lost, and
  /// who will be silent for longer again and again.
  mutating func takeSigns(at now: Int64) -> (signs: [ForwardedHeartbeat], vouchings: [ForwardedGracePeriod]) {
    var recent = heard[0].union(heard[1])
    var vouched = recent.intersection(announcers)
    heard = [[], heard[0]]
    if repeatedAt.map({ now - $0 >= HealthTracker.repetition }) ?? true {
      repeatedAt = now
      announcers = announcers.filter { agent in
        agents[agent].map { $0.detector.isBusy(at: now) || $0.vouchedUntil ?? now > now } ?? false
      }
      vouched.formUnion(announcers)
      // The silence of the others counts: a sign that comes again must not make them seem healthy.
      recent.formUnion(announcers.filter { agents[$0]?.detector.isBusy(at: now) ?? false })
    }
    let vouchings = vouched.sorted().compactMap { agent -> ForwardedGracePeriod? in
      guard let end = agents[agent]?.vouchedUntil, end > now else { return nil }
      return ForwardedGracePeriod(agent: agent, milliseconds: end - now)
    }
    let signs = recent.sorted().compactMap { agent -> ForwardedHeartbeat? in
      guard let watched = agents[agent], let sign = watched.lastSign else { return nil }
      var heartbeat = watched.heartbeat
      heartbeat.busyMilliseconds = watched.detector.busyUntil.flatMap { $0 > sign ? $0 - sign : nil }
      return ForwardedHeartbeat(agent: agent, silence: max(0, now - sign), heartbeat: heartbeat)
    }
    return (signs, vouchings)
  }

  private mutating func hear(
    _ agent: AgentID, _ index: Dictionary<AgentID, Watched>.Index, _ heartbeat: Heartbeat?, at now: Int64
  ) -> HealthReport? {
    agents.values[index].detector.hear(busyFor: heartbeat?.busyMilliseconds, at: now)
    agents.values[index].lastSign = now
    agents.values[index].suspectedAt = nil
    let wasTrusted = agents.values[index].trustedUntil != nil
    agents.values[index].trustedUntil = nil
    if let heartbeat {
      if heartbeat.progress != agents.values[index].heartbeat.progress { agents.values[index].progressedAt = now }
      agents.values[index].heartbeat = heartbeat
    }
    if heartbeat != nil || wasTrusted {
      // What was announced may be over sooner than it seemed.
      let watched = agents.values[index]
      let look = watched.detector.nextLook(after: now)
      if let planned = watched.lookAt, look < planned { self.look(at: agent, at: look) }
    }
    return report(agents.values[index].told, agent, at: now)
  }

  /// Notes that an entry declared the incarnation failed, or recovered.
  mutating func declare(_ agent: AgentID, incarnation: Revision, isFailed: Bool, at now: Int64) -> HealthReport? {
    guard let watched = agents[agent], watched.incarnation == incarnation, watched.isDeclared != isFailed else {
      return nil
    }
    agents[agent]?.isDeclared = isFailed
    if !isFailed {
      connections[agent]?.endedAt = nil
      agents[agent]?.detector.hear(busyFor: nil, at: now)
      look(at: agent, after: now)
    }
    return report(watched.told, agent, at: now)
  }

  /// Looks at whoever is due; returns what changed, and whom to declare failed.
  ///
  /// If more than ``pauseLimit`` has passed since the last time, nobody could have been heard: all silences begin anew.
  mutating func advance(to now: Int64) -> (reports: [HealthReport], suspects: [Suspect]) {
    if let last = advancedAt, now - last > pauseLimit { restart(at: now) }
    advancedAt = now
    var reports: [HealthReport] = []
    var suspects: [Suspect] = []
    while let due = looks.min, due.instant <= now {
      looks.removeMin()
      guard var watched = agents[due.agent], watched.incarnation == due.incarnation, watched.lookAt == due.instant,
        !watched.isDeclared
      else { continue }
      let hasFailed =
        watched.detector.assess(at: now) == .failed
        && now >= max(watched.vouchedUntil ?? now, watched.trustedUntil ?? now)
      let isSuspect = hasFailed || goneAt(due.agent, watched).map { now >= $0 } ?? false
      watched.suspectedAt = isSuspect ? watched.suspectedAt ?? now : nil
      agents[due.agent] = watched
      if let report = report(watched.told, due.agent, at: now) { reports.append(report) }
      if let suspected = watched.suspectedAt, now - suspected < grace {
        look(at: due.agent, at: suspected + grace)
      } else if isSuspect {
        suspects.append(
          Suspect(agent: due.agent, incarnation: due.incarnation, silence: watched.lastSign.map { now - $0 }))
        look(at: due.agent, at: now + HealthTracker.retry)
      } else {
        look(at: due.agent, after: now)
      }
    }
    return (reports, suspects)
  }

  /// Starts every silence again, because no heartbeat could be received for a while.
  mutating func restart(at now: Int64) {
    for index in agents.values.indices {
      agents.values[index].detector.restart(at: now)
      agents.values[index].suspectedAt = nil
    }
    for index in connections.values.indices where connections.values[index].endedAt != nil {
      connections.values[index].endedAt = now
    }
    asked = [:]
  }

  private mutating func look(at agent: AgentID, after now: Int64) {
    guard let watched = agents[agent], !watched.isDeclared else { return }
    var instant = watched.detector.nextLook(after: now)
    if watched.heartbeat.progress != nil { instant = min(instant, max(now + 1, stuckAt(watched))) }
    for end in [watched.vouchedUntil, watched.trustedUntil, goneAt(agent, watched)] {
      if let end, end > now { instant = min(instant, end) }
    }
    look(at: agent, at: instant)
  }

  private mutating func look(at agent: AgentID, at instant: Int64) {
    guard let incarnation = agents[agent]?.incarnation else { return }
    agents[agent]?.lookAt = instant
    looks.insert(Look(instant: instant, agent: agent, incarnation: incarnation))
  }

  private func stuckAt(_ watched: Watched) -> Int64 {
    max(watched.progressedAt, watched.detector.busyUntil ?? watched.progressedAt)
      + HealthTracker.stuckIntervals * watched.detector.interval
  }

  private func isStuck(_ watched: Watched, at now: Int64) -> Bool {
    watched.heartbeat.progress != nil && !watched.isDeclared && now >= stuckAt(watched)
  }

  /// What others are to be told now, if that is not what they were told last.
  private mutating func report(_ told: Told, _ agent: AgentID, at now: Int64) -> HealthReport? {
    guard let watched = agents[agent] else { return nil }
    let new = Told(health: watched.health, isStuck: isStuck(watched, at: now))
    guard new != told else { return nil }
    agents[agent]?.told = new
    return HealthReport(
      agent: agent, incarnation: watched.incarnation, health: new.health, isStuck: new.isStuck,
      silence: silence(of: watched, at: now))
  }

  private func silence(of watched: Watched, at now: Int64) -> Int64 {
    max(0, now - (watched.lastSign ?? watched.detector.heardAt))
  }

  // MARK: Reading

  /// How an agent is at this instant; nil: it is not watched.
  func standing(of agent: AgentID, at now: Int64) -> AgentStanding? {
    guard var watched = agents[agent] else { return nil }
    if !watched.isDeclared { _ = watched.detector.assess(at: now) }
    return AgentStanding(
      health: watched.health, isStuck: isStuck(watched, at: now), level: watched.detector.level(at: now),
      silence: watched.lastSign.map { max(0, now - $0) }, heartbeat: watched.heartbeat)
  }

  var watched: [AgentID] { Array(agents.keys) }

  /// Whether somebody vouches for an agent at this instant.
  func isVouched(_ agent: AgentID, at now: Int64) -> Bool { agents[agent]?.vouchedUntil.map { now < $0 } ?? false }

  /// When ``advance(to:)`` has something to do next; nil: never, if nobody is admitted.
  var nextLook: Int64? { looks.min?.instant }
}

/// How an agent is, as one hub sees it.
public struct AgentStanding: Sendable, Hashable {
  public let health: AgentHealth
  public let isStuck: Bool
  /// How strong the suspicion against it is: degraded from 1, critical from 2, failed from 3 on.
  public let level: Double
  /// Milliseconds since its last sign; nil: this hub has heard none.
  public let silence: Int64?
  /// What it said of itself last.
  public let heartbeat: Heartbeat

  /// Of an agent that nobody watches.
  static let unheard = AgentStanding(health: .healthy, isStuck: false, level: 0, silence: nil, heartbeat: Heartbeat())
}
