/// A store whose swarms have one instance each, however often they are opened.
///
/// Two instances would not see each other's writes and heartbeats, and would take tasks from each other's agents.
package protocol SwarmSharingStore: JournalStore {
  var openSwarms: OpenSwarms { get }
}

/// The swarms that are open on one store.
package actor OpenSwarms {
  private var swarms: [Epoch: WeakReference<Swarm>] = [:]
  /// Taken while a call loads or joins that swarm.
  private var gates: [Epoch: InFlightGate] = [:]

  package init() {}

  /// Returns the swarm's running instance, or else loads one.
  func swarm(
    of epoch: Epoch, options: SwarmOptions, otherwise load: @Sendable () async throws(SwarmError) -> Swarm
  ) async throws(SwarmError) -> Swarm {
    while let gate = gates[epoch] { await gate.over() }
    gates[epoch] = InFlightGate()
    gates[epoch]?.begin()
    defer { gates.removeValue(forKey: epoch)?.end() }
    if let open = swarms[epoch]?.object, await open.reopen(with: options) { return open }
    let swarm = try await load()
    swarms = swarms.filter { $0.value.object != nil }
    swarms[epoch, default: WeakReference()].object = swarm
    return swarm
  }
}

extension Swarm {
  /// Counts another call of `open`. Returns false if this instance has stopped.
  fileprivate func reopen(with options: SwarmOptions) async -> Bool {
    guard machine.stopped == nil, !isGone else { return false }
    openCount += 1
    let hadLimit = machine.stalenessLimit != nil
    step { $0.adopt(options) }
    if !hadLimit { await beginConfirming() }
    return true
  }
}

extension SwarmMachine {
  /// Adds what a later caller of `open` needs. That caller may be a hub.
  fileprivate mutating func adopt(_ other: SwarmOptions) {
    options.votingRules.merge(other.votingRules) { first, _ in first }
    options.signatureVerifier = options.signatureVerifier ?? other.signatureVerifier
    options.writingWatcher = options.writingWatcher ?? other.writingWatcher
    options.stalenessWatcher = options.stalenessWatcher ?? other.stalenessWatcher
    if core.remembered.isShared { stalenessLimit = stalenessLimit ?? other.stalenessLimit?.milliseconds }
    if other.resumesLeases, !options.resumesLeases {
      options.resumesLeases = true
      // The time before the hub started was no outage.
      noteService()
      supervise(by: other.supervision)
    }
    consultRules()
  }
}
