import MoaiCRDT

/// A counter as the sum of its agents' shares, and what of the way to its bounds is reserved (rule §4.6).
struct CounterShares: Sendable, Equatable {
  private(set) var shares: [AgentIndex: Int64] = [:]
  private(set) var sum: Int64 = 0
  /// Who counted last.
  var touch: Touch?

  /// The last entry that counted, whose it was, and the last one of somebody else before it. Increments have no dots;
  /// this tells whether an agent has seen them all (rule §4.8).
  struct Touch: Sendable, Equatable {
    var agent: AgentIndex
    var at: Revision
    var byOthers: Revision

    /// The last entry that counted and was not the agent's.
    func last(notBy other: AgentIndex) -> Revision { agent == other ? byOthers : at }
  }

  /// What an inverse goes back to, beside the share itself.
  struct Standing: Sendable {
    let sum: Int64
    let touch: Touch?
    let offlineIncrements: [OfflineIncrement]
  }

  var standing: Standing { Standing(sum: sum, touch: touch, offlineIncrements: offlineIncrements) }

  /// An offline replica's last increment. Another replica may have seen it before the journal did, which its dot shows.
  struct OfflineIncrement: Sendable, Equatable {
    let dot: Dot
    let agent: AgentIndex
    let revision: Revision
  }

  /// The number of replicas whose increments are tracked. Older increments count as online increments.
  static let offlineIncrementLimit = 64

  /// At most one per replica, oldest first.
  var offlineIncrements: [OfflineIncrement] = []

  mutating func noteOfflineIncrement(_ dot: Dot, by agent: AgentIndex, at revision: Revision) {
    offlineIncrements.removeAll { $0.dot.replica == dot.replica }
    offlineIncrements.append(OfflineIncrement(dot: dot, agent: agent, revision: revision))
    guard offlineIncrements.count > CounterShares.offlineIncrementLimit else { return }
    let oldest = offlineIncrements.removeFirst()
    guard let newest = touch, newest.at > oldest.revision else {
      return noteTouch(by: oldest.agent, at: oldest.revision)
    }
    if newest.agent != oldest.agent { touch?.byOthers = max(newest.byOthers, oldest.revision) }
  }

  /// Whether another agent made an increment that a writer had not seen (rule §4.8).
  func hasIncrements(unseenBy sight: Sight, of author: AgentIndex) -> Bool {
    func isUnseen(_ revision: Revision) -> Bool { revision > sight.base && revision != sight.entry }
    return isUnseen(touch?.last(notBy: author) ?? 0)
      || offlineIncrements.contains {
        $0.agent != author && isUnseen($0.revision) && sight.offline?.hasSeen($0.dot) != true
      }
  }

  mutating func noteTouch(by agent: AgentIndex, at revision: Revision) {
    touch = Touch(agent: agent, at: revision, byOthers: touch?.last(notBy: agent) ?? 0)
  }

  /// What replicas may still spend offline; only what is not nothing.
  private(set) var rights: [ReplicaID: CounterRight] = [:]

  /// All that is reserved. O(replicas that hold rights).
  var reserved: CounterRight {
    rights.values.reduce(into: CounterRight()) { total, right in
      total.down = Int64(clamping: Int128(total.down) + Int128(right.down))
      total.up = Int64(clamping: Int128(total.up) + Int128(right.up))
    }
  }

  mutating func setRight(_ right: CounterRight?, of replica: ReplicaID) {
    rights[replica] = right.flatMap { $0.isEmpty ? nil : $0 }
  }

  /// Sets an agent's share, or returns false and changes nothing if it or the sum would leave Int64.
  mutating func set(_ share: Int64, of agent: AgentIndex) -> Bool {
    guard let newSum = Int64(exactly: Int128(sum) - Int128(shares[agent] ?? 0) + Int128(share)) else { return false }
    shares[agent] = share
    sum = newSum
    return true
  }

  /// The same for a step from the share that the agent has.
  mutating func add(_ amount: Int64, by agent: AgentIndex) -> Bool {
    func step(_ number: inout Int64) -> Bool {
      let (new, overflows) = number.addingReportingOverflow(amount)
      if !overflows { number = new }
      return !overflows
    }
    var newSum = sum
    // A share that is new cannot overflow, so a refusal leaves none behind.
    guard step(&newSum), step(&shares[agent, default: 0]) else { return false }
    sum = newSum
    return true
  }

  mutating func remove(_ agent: AgentIndex) {
    guard let share = shares.removeValue(forKey: agent) else { return }
    sum -= share
  }

  init() {}

  /// The shares of a counter that is there already. Nil if their sum leaves Int64; sums on the way may.
  init?(_ shares: [AgentIndex: Int64], rights: [ReplicaID: CounterRight] = [:], touch: Touch? = nil) {
    guard let sum = Int64(exactly: shares.values.reduce(into: Int128(0)) { $0 += Int128($1) }) else { return nil }
    self.shares = shares
    self.sum = sum
    self.rights = rights
    self.touch = touch
  }
}
