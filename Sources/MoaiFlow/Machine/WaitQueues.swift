import MoaiCRDT

/// The callers that wait for something to happen in a swarm: a task to do, mail, a decision, a revision.
///
/// A caller that is woken looks for itself whether there is something for it, and may wait again. So waking one for nothing does no
/// harm, and a facet that callers wait for says two things: at which key they wait, and when they have to look again.
struct WaitQueues: Sendable {
  /// Where something happens that callers wait for.
  enum Key: Hashable, Sendable {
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
    case peers

    /// Whether time alone may bring what is waited for, at an instant that callers do not know.
    fileprivate var dependsOnTime: Bool {
      switch self {
      case .tasks, .end, .decision, .question, .concerns, .reservations: true
      case .mail, .replies, .revision, .peers: false
      }
    }
  }

  struct Registration: Sendable {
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

  private var queues: [Key: WaitQueue] = [:]
  private(set) var count = 0
  /// How many of them wait for what time alone may bring.
  private var timedCount = 0
  private var arrivals = 0

  /// Whether time has to pass for somebody, though nobody writes.
  var dependsOnTime: Bool { timedCount > 0 }
  /// Whether somebody waits for whatever comes.
  var hasConcernWaiters: Bool { [false, true].contains { queues[.concerns(keys: $0)] != nil } }

  /// For whom callers wait.
  var agents: Set<AgentID> { Set(queues.values.lazy.flatMap(\.entries).compactMap(\.agent)) }

  private var all: [Registration] { queues.values.flatMap(\.entries).sorted { $0.number < $1.number } }

  /// The callers that wait at a key, in the order in which they came.
  subscript(key: Key) -> [Registration] { queues[key]?.entries ?? [] }

  /// - Parameter agent: for whom the caller waits.
  /// - Returns: what ``leave(_:from:)`` takes.
  mutating func enter(
    _ key: Key, for agent: AgentID? = nil, wake: @escaping @Sendable () -> Bool,
    end: @escaping @Sendable (SwarmError) -> Void, isReady: @escaping @Sendable (inout SwarmState, Int64) -> Bool
  ) -> Int {
    defer { (count, arrivals) = (count + 1, arrivals + 1) }
    if key.dependsOnTime { timedCount += 1 }
    queues[key, default: WaitQueue()].append(
      Registration(number: arrivals, agent: agent, wake: wake, end: end, isReady: isReady))
    return arrivals
  }

  /// O(log n) in the callers at the same key.
  mutating func leave(_ number: Int, from key: Key) {
    guard queues[key]?.remove(number) == true else { return }
    if queues[key]?.count == 0 { queues[key] = nil }
    count -= 1
    if key.dependsOnTime { timedCount -= 1 }
  }

  /// Wakes all callers at a key, or those that wait for one agent.
  func wake(at key: Key, for agent: AgentID? = nil) {
    guard count > 0 else { return }
    for entry in self[key] where agent == nil || entry.agent == agent { _ = entry.wake() }
  }

  /// Wakes the callers for which there may be something, in the order in which they came.
  ///
  /// - Parameter supply: how many things there are; each caller takes one.
  func wake(at key: Key, supply: Int, in core: inout SwarmState, at now: Int64) {
    var left = supply
    for entry in self[key] where left > 0 && entry.isReady(&core, now) {
      if entry.wake() { left -= 1 }
    }
  }

  /// Wakes all callers, because several entries have been applied at once.
  func wakeAll() {
    for entry in all { _ = entry.wake() }
  }

  /// Ends every wait with an error.
  func end(_ error: SwarmError) {
    for entry in all { entry.end(error) }
  }
}

/// The callers at one key, in the order in which they came.
private struct WaitQueue: Sendable {
  private struct Slot: Sendable {
    let number: Int
    /// Nil: this one has left.
    var entry: WaitQueues.Registration?
  }

  /// Empty ones stay until they are more than the others: nobody has to move up for each caller that leaves.
  private var slots: [Slot] = []
  private(set) var count = 0

  var entries: [WaitQueues.Registration] { slots.compactMap(\.entry) }

  mutating func append(_ entry: WaitQueues.Registration) {
    slots.append(Slot(number: entry.number, entry: entry))
    count += 1
  }

  /// - Returns: false if there is no such caller.
  mutating func remove(_ number: Int) -> Bool {
    let index = slots.partitioningIndex { $0.number >= number }
    guard index < slots.count, slots[index].number == number, slots[index].entry != nil else { return false }
    slots[index].entry = nil
    count -= 1
    if slots.count > 2 * count { slots.removeAll { $0.entry == nil } }
    return true
  }
}
