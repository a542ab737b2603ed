/// Decides which unused swarms to close, one step at a time. At most one sweep runs.
struct SwarmSweep: Sendable {
  enum Step: Sendable, Equatable {
    case dropCaches
    /// Closes the least recently used swarms that have been unused for this many milliseconds.
    case close(limit: Int, idleFor: Int64)
  }

  private enum State {
    case idle
    /// - Parameter relieved: the highest pressure for which the sweep has dropped the caches.
    case running(Step, relieved: MemoryPressure)
  }

  /// How many swarms close at once. Their hints share a commit.
  static let batch = 16
  /// Under high pressure, a swarm in steady use stays open, because it would only be loaded again.
  private static let steadyUse: Int64 = 1_000
  /// The pause after a sweep that has not freed enough.
  private static let futilePause = Duration.milliseconds(90)

  let capacity: Int
  private let idleTimeout: Int64?
  private var state = State.idle
  private var pausedUntil: ContinuousClock.Instant?

  init(capacity: Int, idleTimeout: Int64?) { (self.capacity, self.idleTimeout) = (capacity, idleTimeout) }

  var isRunning: Bool { if case .running = state { true } else { false } }

  /// The first step. Nil if a sweep is running, or if there is nothing to do.
  mutating func start(_ pressure: MemoryPressure, open: Int, at now: ContinuousClock.Instant) -> Step? {
    guard !isRunning else { return nil }
    let isPaused = pausedUntil.map { now < $0 } ?? false
    return begin(step(isPaused ? .normal : pressure, open: open, relieved: .normal), pressure, relieved: .normal)
  }

  /// The next step, or nil if the sweep has ended.
  mutating func next(foundWork: Bool, _ pressure: MemoryPressure, open: Int, at now: ContinuousClock.Instant) -> Step? {
    guard case .running(let last, let relieved) = state else { return nil }
    var step = step(pressure, open: open, relieved: relieved)
    // A step without candidates ends the sweep, unless the next one is less strict.
    if !foundWork, case .close(_, let earlier) = last, case .close(_, let idle)? = step, idle >= earlier { step = nil }
    if step == nil, pressure == .critical { pausedUntil = now + Self.futilePause }
    return begin(step, pressure, relieved: relieved)
  }

  private mutating func begin(_ step: Step?, _ pressure: MemoryPressure, relieved: MemoryPressure) -> Step? {
    state = step.map { .running($0, relieved: $0 == .dropCaches ? pressure : relieved) } ?? .idle
    return step
  }

  private func step(_ pressure: MemoryPressure, open: Int, relieved: MemoryPressure) -> Step? {
    let share = min(1 + open / 4, 4 * Self.batch)
    if pressure > relieved { return .dropCaches }
    if pressure == .critical { return .close(limit: share, idleFor: 0) }
    if open > capacity { return .close(limit: min(open - capacity, Self.batch), idleFor: 0) }
    if pressure == .high { return .close(limit: share, idleFor: min(Self.steadyUse, idleTimeout ?? .max)) }
    return idleTimeout.map { .close(limit: Self.batch, idleFor: $0) }
  }
}
