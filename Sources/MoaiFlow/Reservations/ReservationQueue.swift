import MoaiCRDT

/// The agents that wait for what others have reserved, in the order in which they came.
///
/// A model waits in several calls, with pauses between them in which it reads and decides. It has the same place in the next call, and
/// whoever waits meanwhile may be served before it. What it wanted in vain is remembered for longer, so that it is told when that is free.
struct ReservationQueue: Sendable {
  struct Place: Sendable {
    let number: Int
    let agent: AgentID
    var request: ReservationRequest
    /// When its last call ended, in milliseconds of the clock that never goes back; nil: it waits.
    var leftAt: Int64?
    /// When its agent was first told since then that it can have what it wants; nil: others had it at the last look.
    var told: (revision: Revision, at: Int64)?

    var holder: ReservationHolder { ReservationHolder(agent: agent, scope: request.scope) }
  }

  /// How long a place is kept for an agent between two calls, in milliseconds, and how long it wants what it was told is free.
  static let memory: Int64 = 120_000
  /// How long an agent is taken to want what others have.
  static let longestWish: Int64 = 3_600_000
  /// Wishes of agents that do not wait right now, of all together. Raising it makes each look for what is free slower.
  static let wishLimit = 1_000

  private var places: [Place] = []
  private var arrivals = 0

  /// Those that wait right now, the first one first.
  var waiting: [Place] { places.filter { $0.leftAt == nil } }
  /// What agents wanted in calls that have ended.
  var wishes: [Place] { places.filter { $0.leftAt != nil } }

  /// - Returns: the number of the caller's place.
  mutating func enter(_ request: ReservationRequest, of agent: AgentID, at now: Int64) -> Int {
    // Models word what they want it for differently in each call.
    if let known = places.firstIndex(where: {
      $0.leftAt != nil && $0.agent == agent && $0.request.isForTheSame(as: request)
    }) {
      if let leftAt = places[known].leftAt, now - leftAt <= ReservationQueue.memory {
        (places[known].request, places[known].leftAt, places[known].told) = (request, nil, nil)
        return places[known].number
      }
      places.remove(at: known)
    }
    arrivals += 1
    places.append(Place(number: arrivals, agent: agent, request: request, leftAt: nil))
    return arrivals
  }

  /// The caller waits no more, and may come again.
  mutating func pause(_ number: Int, at now: Int64) {
    guard let index = places.firstIndex(where: { $0.number == number }) else { return }
    places[index].leftAt = now
    forgetWishes(at: now)
    let left = wishes
    guard left.count > ReservationQueue.wishLimit else { return }
    if let oldest = left.min(by: { ($0.leftAt ?? 0, $0.number) < ($1.leftAt ?? 0, $1.number) }) { leave(oldest.number) }
  }

  /// It will not get what it wanted.
  mutating func leave(_ number: Int) { places.removeAll { $0.number == number } }

  /// An agent has got something, and wants it no more. Others who were told that it is free can have it no more, and are told again.
  mutating func fulfil(_ request: ReservationRequest, of agent: AgentID, at now: Int64) {
    places.removeAll { place in
      guard place.leftAt != nil else { return false }
      return place.agent == agent
        ? request.includes(place.request) : place.told.map { now - $0.at > ReservationQueue.memory } ?? false
    }
    for index in places.indices where places[index].told != nil && places[index].agent != agent {
      if places[index].request.conflict(with: request) != nil { places[index].told = nil }
    }
  }

  /// Whether somebody wanted something in a call that has ended.
  var hasWishes: Bool { places.contains { $0.leftAt != nil } }

  /// Whether it wanted something in a call that has ended.
  func hasWish(of agent: AgentID) -> Bool { places.contains { $0.agent == agent && $0.leftAt != nil } }

  private mutating func forgetWishes(at now: Int64) {
    places.removeAll { place in
      guard let leftAt = place.leftAt, now - leftAt > ReservationQueue.longestWish else { return false }
      return place.told.map { now - $0.at > ReservationQueue.memory } ?? true
    }
  }

  /// Looks for what an agent wanted in calls that have ended. What somebody waits for is not free: he is about to have it.
  ///
  /// - Parameter held: what agents have right now.
  /// - Returns: when something of it was last found to be free that was not before, `.max` if that is now; nil: others have all of it.
  mutating func lastFreed(
    for agent: AgentID, among held: [ReservationTable.Holding], at revision: Revision, _ now: Int64
  ) -> Revision? {
    forgetWishes(at: now)
    var last: Revision?
    for place in wishes where place.agent == agent {
      guard let index = places.firstIndex(where: { $0.number == place.number }) else { continue }
      let isHeld = held.contains { place.holder.excludes($0) && $0.taken(from: place.request) != nil }
      if isHeld || rival(of: place, before: .max, { held }) != nil {
        places[index].told = nil
      } else if let told = place.told {
        if now - told.at > ReservationQueue.memory {
          places.remove(at: index)
        } else {
          last = max(last ?? 0, told.revision)
        }
      } else {
        places[index].told = (revision, now)
        last = .max
      }
    }
    return last
  }

  /// Who has waited for longer, and wants something of the same. Whoever can have it only once the caller has given something back is passed
  /// over, or both would wait for each other.
  ///
  /// - Parameter holdings: what agents have right now.
  func predecessor(
    of number: Int, _ holdings: () -> [ReservationTable.Holding]
  ) -> (place: Place, what: String)? {
    places.first { $0.number == number }.flatMap { rival(of: $0, before: number, holdings) }
  }

  private func rival(
    of own: Place, before number: Int, _ holdings: () -> [ReservationTable.Holding]
  ) -> (place: Place, what: String)? {
    let ahead = waiting.lazy.filter { $0.number < number && own.holder.excludes($0.holder) }.compactMap { place in
      own.request.conflict(with: place.request).map { (place: place, what: $0.own) }
    }
    guard let first = ahead.first else { return nil }
    let held = holdings()
    guard held.contains(where: { !own.holder.excludes($0) }) else { return first }
    return ahead.first { !waits($0.place, for: own.holder, held) }
  }

  /// Whether a caller waits for what a holder has, directly or through other waiting callers.
  private func waits(_ place: Place, for holder: ReservationHolder, _ holdings: [ReservationTable.Holding]) -> Bool {
    var (seen, left) = (Set([place.number]), [place])
    while let next = left.popLast() {
      let obstacles = holdings.filter { next.holder.excludes($0) && $0.taken(from: next.request) != nil }
      if obstacles.contains(where: { !holder.excludes($0) }) { return true }
      for other in waiting
      where other.holder.excludes(holder) && other.holder.excludes(next.holder) && !seen.contains(other.number) {
        let isBefore = other.number < next.number && next.request.conflict(with: other.request) != nil
        guard isBefore || obstacles.contains(where: { !other.holder.excludes($0) }) else { continue }
        seen.insert(other.number)
        left.append(other)
      }
    }
    return false
  }
}
