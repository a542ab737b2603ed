import MoaiFlowTesting
import Testing

@testable import MoaiFlow
@testable import MoaiFlowHub

/// Drives a ``SwarmLifecycle`` as a hub would, and finishes its effects in the order that a seed chooses.
struct LifecycleSimulation {
  /// An instance is the number of the load that made it.
  typealias Lifecycle = SwarmLifecycle<Int>

  /// What the hub is in the middle of.
  private enum Work {
    case load(SwarmName)
    case visit(SwarmName)
    case endVisit
    case hold(SwarmName)
    case close(SwarmName)
    case delete(SwarmName)
    case repair(SwarmName)
    case sweep(SwarmSweep.Step)
  }

  private enum Caller {
    case request(SwarmName, Lifecycle.Purpose)
    case stop
    case other
  }

  private(set) var lifecycle: Lifecycle
  private(set) var trace: [String] = []
  /// Of the swarms that exist.
  private(set) var deadlines: [SwarmName: Int64] = [:]
  let names = (0..<40).compactMap { try? SwarmName("s\($0)") }
  private var random: SplitMix64
  private var existing: Set<SwarmName>
  /// The swarms whose journal an instance, a load or an exclusive user has.
  private var occupied: Set<SwarmName> = []
  private var published: [SwarmName: Int] = [:]
  private var work: [Work] = []
  private var callers: [Lifecycle.Ticket: Caller] = [:]
  private var numbers = 0
  private var milliseconds: Int64 = 0
  private var hasFaults = true
  private let start = ContinuousClock.now

  init(seed: UInt64) {
    random = SplitMix64(seed: seed)
    lifecycle = Lifecycle(capacity: 1 + Int(seed % 5), idleTimeout: seed.isMultiple(of: 2) ? 0 : nil)
    existing = Set(names)
  }

  var waitingCallers: Int { callers.count }

  mutating func run(steps: Int) {
    // Some runs are about a few swarms, and others exceed the capacity.
    let used = names.prefix(chance(50) ? 3 : names.count)
    let diligence = Int.random(in: 20...70, using: &random)
    for _ in 0..<steps {
      guard let name = used.randomElement(using: &random) else { return }
      if !work.isEmpty, chance(diligence) { finishSomeWork() } else { begin(with: name) }
    }
  }

  /// Ends all faults, and lets time pass until each deadline and each retry is due.
  mutating func settle() {
    hasFaults = false
    for _ in 0..<3 {
      drain()
      advance(by: 100_000)
    }
    drain()
  }

  mutating func closeEverything() {
    for name in names where lifecycle.isClosable(name) { withdraw(name) }
    drain()
  }

  mutating func stop() { send(.stopRequested(ticket(for: .stop))) }

  mutating func drain() {
    for _ in 0..<100_000 where !work.isEmpty { finishSomeWork() }
    #expect(work.isEmpty, "the work never ends")
  }

  private mutating func chance(_ percent: Int) -> Bool { Int.random(in: 0..<100, using: &random) < percent }

  private mutating func pressure() -> MemoryPressure {
    hasFaults ? MemoryPressure.allCases.randomElement(using: &random) ?? .normal : .normal
  }

  private mutating func ticket(for caller: Caller) -> Lifecycle.Ticket {
    numbers += 1
    callers[numbers] = caller
    return numbers
  }

  private mutating func request(_ name: SwarmName, _ purpose: Lifecycle.Purpose) {
    send(.requested(name, purpose, ticket(for: .request(name, purpose))))
  }

  private mutating func begin(with name: SwarmName) {
    switch Int.random(in: 0..<20, using: &random) {
    case 0..<6: request(name, .use)
    case 6, 7:
      existing.insert(name)
      request(name, .hold)
    case 8: request(name, .delete)
    case 9: request(name, .repair)
    case 10...12: if lifecycle[name] != nil { deadlines[name] = milliseconds + .random(in: 0...9_000, using: &random) }
    case 13...15: advance(by: .random(in: 0...4_000, using: &random))
    case 16, 17: send(.sweepRequested(pressure(), ticket(for: .other)))
    case 18: send(.visitsRequested(Array(names.shuffled(using: &random).prefix(20)), ticket(for: .other)))
    default:
      guard lifecycle[name] != nil else { return }
      remove(name)
      send(.vanished(name))
    }
  }

  private mutating func remove(_ name: SwarmName) {
    existing.remove(name)
    occupied.remove(name)
    deadlines[name] = nil
  }

  private mutating func advance(by duration: Int64) {
    milliseconds += duration
    // An open swarm has its own timer.
    deadlines = deadlines.filter { lifecycle[$0.key] == nil || $0.value > milliseconds }
    send(.tick)
  }

  private mutating func withdraw(_ name: SwarmName) {
    work.append(.close(name))
    send(.withdrawn(name))
  }

  private mutating func finishSomeWork() {
    switch work.remove(at: .random(in: work.indices, using: &random)) {
    case .load(let name): finishLoading(name)
    case .visit(let name): if published[name] == nil { request(name, .visit) } else { send(.visited) }
    case .endVisit: send(.visited)
    case .hold(let name): send(.released(name))
    case .close(let name):
      occupied.remove(name)
      send(.left(name, .closed(wakeTime: deadlines[name] ?? .max)))
    case .delete(let name):
      remove(name)
      send(.left(name, .deleted))
    case .repair(let name):
      occupied.remove(name)
      send(.left(name, .closed(wakeTime: 0)))
    case .sweep(.dropCaches): send(.sweepStepFinished(foundWork: true, pressure()))
    case .sweep(.close(let limit, _)):
      let unused = names.shuffled(using: &random).filter(lifecycle.isClosable).prefix(chance(80) ? limit : 0)
      for name in unused { withdraw(name) }
      send(.sweepStepFinished(foundWork: !unused.isEmpty, pressure()))
    }
  }

  private mutating func finishLoading(_ name: SwarmName) {
    let faults: [SwarmError] = [.busy, .overLimit("no room"), .engine(.closed)]
    let fault = hasFaults && chance(30) ? faults.randomElement(using: &random) : nil
    if let error = existing.contains(name) ? fault : .engine(.noSuchSwarm(name)) {
      occupied.remove(name)
      return send(.loaded(name, .failure(error)))
    }
    numbers += 1
    if deadlines[name] ?? .max <= milliseconds { deadlines[name] = nil }
    send(.loaded(name, .success(numbers)))
  }

  private mutating func send(_ event: Lifecycle.Event) {
    let now = Lifecycle.Moment(wall: milliseconds, instant: start + .milliseconds(milliseconds))
    for effect in lifecycle.handle(event, at: now) {
      switch effect {
      case .load(let name, _):
        #expect(occupied.insert(name).inserted, "\(name) opens twice")
        #expect(!lifecycle.isStopped)
        work.append(.load(name))
        trace.append("load \(name.description)")
      case .publish(let name, let instance): published[name] = instance
      case .reply(let ticket, let result): receive(result, for: ticket)
      case .visit(let name): work.append(.visit(name))
      case .sweep(let step, _):
        #expect(!work.contains { if case .sweep = $0 { true } else { false } }, "two sweeps run")
        work.append(.sweep(step))
      }
    }
    if lifecycle.isStopped { #expect(published.isEmpty) }
  }

  private mutating func receive(_ result: Result<Int?, SwarmError>, for ticket: Lifecycle.Ticket) {
    switch (callers.removeValue(forKey: ticket), result) {
    case (nil, _): Issue.record("ticket \(ticket) has a second reply")
    case (.stop?, _):
      let isQuiet = work.allSatisfy {
        switch $0 {
        case .visit, .endVisit, .hold: true
        case .load, .close, .delete, .repair, .sweep: false
        }
      }
      #expect(isQuiet, "the hub stops in the middle of \(work)")
    case (.request(_, .visit)?, _): work.append(.endVisit)
    case (.request(let name, let purpose)?, .success(let instance)): use(instance, of: name, for: purpose)
    default: break
    }
  }

  private mutating func use(_ instance: Int?, of name: SwarmName, for purpose: Lifecycle.Purpose) {
    guard purpose == .delete || purpose == .repair else {
      #expect(instance != nil && instance == published[name], "a caller gets a swarm that is not open")
      if purpose == .hold { work.append(.hold(name)) }
      return
    }
    let isAlone = work.allSatisfy {
      switch $0 {
      case .load(name), .hold(name), .close(name), .delete(name), .repair(name): false
      default: true
      }
    }
    #expect(isAlone && published[name] == nil, "\(name) is not used exclusively")
    occupied.insert(name)
    work.append(purpose == .delete ? .delete(name) : .repair(name))
  }
}
