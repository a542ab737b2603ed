import MoaiCRDT

/// The callers that wait for something to happen in a swarm: a task to do, mail, a decision, a revision.
///
/// A caller that is woken looks for itself whether there is something for it, and may wait again. So waking one for nothing does no
/// harm, and a facet that callers wait for says two things: at which place they wait, and when they have to look again.
struct WaitQueues: Sendable {
  /// Where something happens that callers wait for.
  enum Place: Hashable, Sendable {
    /// A task can be claimed.
    case tasks
    /// A message came into an agent's mailbox, or is hidden there until another time.
    case mail(AgentID)
    /// The same for a caller that waits for the reply to one message, which no other caller gets.
    case replies(AgentID)
    case end(TaskID)
    case decision(ProposalID)
    /// A question has ended.
    case question(QuestionID)
    case revision(Revision)
    /// Something concerns an agent, whatever it is; perhaps keys, too, which change all the time.
    case concerns(keys: Bool)
    /// Something that was reserved may be free.
    case reservations
    /// Another hub says that it serves the swarm, too.
    case company

    /// Whether time alone may bring what is waited for, at an instant that callers do not know.
    fileprivate var dependsOnTime: Bool {
      switch self {
      case .tasks, .end, .concerns, .reservations: true
      case .mail, .replies, .decision, .question, .revision, .company: false
      }
    }
  }

  struct Guest: Sendable {
    /// How many came before this one.
    fileprivate let number: Int
    /// For whom it waits; nil: that does not matter.
    fileprivate let agent: AgentID?
    /// Returns false if the wait was over before.
    let wake: @Sendable () -> Bool
    let end: @Sendable (SwarmError) -> Void
    /// Whether there may be something for this caller, at a time of the journal.
    let isReady: @Sendable (inout SwarmState, Int64) -> Bool
  }

  private var lines: [Place: Line] = [:]
  private(set) var count = 0
  /// How many of them wait for what time alone may bring.
  private var timedCount = 0
  private var arrivals = 0

  /// Whether time has to pass for somebody, though nobody writes.
  var dependsOnTime: Bool { timedCount > 0 }
  /// Whether somebody waits for whatever comes.
  var hasConcernWaiters: Bool { [false, true].contains { lines[.concerns(keys: $0)] != nil } }

  /// For whom callers wait.
  var agents: Set<AgentID> { Set(lines.values.lazy.flatMap(\.guests).compactMap(\.agent)) }

  private var everybody: [Guest] { lines.values.flatMap(\.guests).sorted { $0.number < $1.number } }

  /// The callers that wait at a place, in the order in which they came.
  subscript(place: Place) -> [Guest] { lines[place]?.guests ?? [] }

  /// - Parameter agent: for whom the caller waits.
  /// - Returns: what ``leave(_:from:)`` takes.
  mutating func enter(
    _ place: Place, for agent: AgentID? = nil, wake: @escaping @Sendable () -> Bool,
    end: @escaping @Sendable (SwarmError) -> Void, isReady: @escaping @Sendable (inout SwarmState, Int64) -> Bool
  ) -> Int {
    defer { (count, arrivals) = (count + 1, arrivals + 1) }
    if place.dependsOnTime { timedCount += 1 }
    lines[place, default: Line()].append(
      Guest(number: arrivals, agent: agent, wake: wake, end: end, isReady: isReady))
    return arrivals
  }

  /// O(log n) in the callers at the same place.
  mutating func leave(_ number: Int, from place: Place) {
    guard lines[place]?.remove(number) == true else { return }
    if lines[place]?.count == 0 { lines[place] = nil }
    count -= 1
    if place.dependsOnTime { timedCount -= 1 }
  }

  /// Wakes all callers at a place, or those that wait for one agent.
  func wake(at place: Place, for agent: AgentID? = nil) {
    guard count > 0 else { return }
    for guest in self[place] where agent == nil || guest.agent == agent { _ = guest.wake() }
  }

  /// Wakes the callers for which there may be something, in the order in which they came.
  ///
  /// - Parameter supply: how many things there are; each caller takes one.
  func wake(at place: Place, supply: Int, in core: inout SwarmState, at now: Int64) {
    var left = supply
    for guest in self[place] where left > 0 && guest.isReady(&core, now) {
      if guest.wake() { left -= 1 }
    }
  }

  /// Wakes all callers, because several entries have been applied at once.
  func wakeAll() {
    for guest in everybody { _ = guest.wake() }
  }

  /// Ends every wait with an error.
  func end(_ error: SwarmError) {
    for guest in everybody { guest.end(error) }
  }
}

/// The callers at one place, in the order in which they came.
private struct Line: Sendable {
  private struct Seat: Sendable {
    let number: Int
    /// Nil: this one has left.
    var guest: WaitQueues.Guest?
  }

  /// Empty ones stay until they are more than the others: nobody has to move up for each caller that leaves.
  private var seats: [Seat] = []
  private(set) var count = 0

  var guests: [WaitQueues.Guest] { seats.compactMap(\.guest) }

  mutating func append(_ guest: WaitQueues.Guest) {
    seats.append(Seat(number: guest.number, guest: guest))
    count += 1
  }

  /// - Returns: false if there is no such caller.
  mutating func remove(_ number: Int) -> Bool {
    let index = seats.partitioningIndex { $0.number >= number }
    guard index < seats.count, seats[index].number == number, seats[index].guest != nil else { return false }
    seats[index].guest = nil
    count -= 1
    if seats.count > 2 * count { seats.removeAll { $0.guest == nil } }
    return true
  }
}
