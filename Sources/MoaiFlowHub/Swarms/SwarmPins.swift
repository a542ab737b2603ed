import MoaiFlow
import Synchronization

/// A hub's open swarms, and the requests that use them. Requests read it without waiting for ``HubSwarms``.
///
/// A request pins a name before it looks for the swarm. Only an unpinned swarm can be withdrawn, under the same lock, so
/// no request ever holds a swarm that is closing.
final class SwarmPins: Sendable {
  /// Keeps a swarm open until it is released or deallocated.
  final class Pin: Sendable {
    private let name: SwarmName
    private let pins: SwarmPins
    private let isReleased = Atomic(false)

    fileprivate init(_ name: SwarmName, in pins: SwarmPins) {
      self.name = name
      self.pins = pins
    }

    deinit { release() }

    func release() {
      guard !isReleased.exchange(true, ordering: .relaxed) else { return }
      let now = pins.now()
      pins.update(name) { slot in
        slot.pins -= 1
        slot.lastUse = now
      }
    }
  }

  /// An unpinned swarm that one caller may try to close.
  struct Candidate: Sendable {
    let swarm: Swarm
    fileprivate let uses: Int
  }

  private struct Slot {
    var swarm: Swarm?
    var pins = 0
    /// Counts every pin, so that a use during an attempt to close is noticed.
    var uses = 0
    var lastUse = Int64.min
    var keptUntil = Int64.min
    var wasTried = false
    /// Tells the requests that still hold pins why their swarm has closed.
    var wasDeleted = false

    /// Returns whether the slot is still needed.
    mutating func apply(_ change: (inout Slot) -> Void) -> Bool {
      change(&self)
      return swarm != nil || pins != 0
    }
  }

  private let slots = Mutex<[SwarmName: Slot]>([:])
  /// Monotonic milliseconds.
  let now: @Sendable () -> Int64

  init(now: @escaping @Sendable () -> Int64) { self.now = now }

  subscript(name: SwarmName) -> Swarm? { slots.withLock { $0[name]?.swarm } }

  func publish(_ swarm: Swarm?, as name: SwarmName) {
    update(name) { slot in
      slot.swarm = swarm
      if swarm != nil { slot.wasDeleted = false }
    }
  }

  /// The mark ends with the name's last pin, or when a new swarm of that name opens.
  func markDeleted(_ name: SwarmName, _ isDeleted: Bool) { update(name) { $0.wasDeleted = isDeleted } }

  func wasDeleted(_ name: SwarmName) -> Bool {
    slots.withLock { $0[name].map { $0.wasDeleted || $0.swarm?.isGone == true } ?? false }
  }

  func pin(_ name: SwarmName) -> Pin {
    update(name) { slot in
      slot.pins += 1
      slot.uses += 1
    }
    return Pin(name, in: self)
  }

  /// Restarts a swarm's idle time.
  func touch(_ name: SwarmName) { pin(name).release() }

  /// Keeps an open swarm open. Nil means until it is deleted or the hub stops.
  func keep(_ name: SwarmName, forMilliseconds duration: Int64?) {
    let end = duration.map { now() + $0 } ?? .max
    update(name) { slot in
      slot.keptUntil = max(slot.keptUntil, end)
      slot.uses += 1
    }
  }

  /// The least recently used swarms that were not offered since the last ``beginRound()``.
  func candidates(limit: Int, idleFor idle: Int64 = 0) -> [Candidate] {
    let now = now()
    return slots.withLock { slots in
      let free = slots.values.filter { !$0.wasTried && $0.pins == 0 && $0.keptUntil <= now && $0.lastUse <= now - idle }
      let oldest = free.sorted { $0.lastUse < $1.lastUse }.prefix(limit)
        .compactMap { slot in slot.swarm.map { Candidate(swarm: $0, uses: slot.uses) } }
      for candidate in oldest { slots[candidate.swarm.name]?.wasTried = true }
      return oldest
    }
  }

  func beginRound() { slots.withLock { for index in $0.values.indices { $0.values[index].wasTried = false } } }

  /// Hides a swarm from requests. Returns false if it was used after it became a candidate.
  func withdraw(_ candidate: Candidate) -> Bool {
    slots.withLock { slots in
      let name = candidate.swarm.name
      guard let slot = slots[name], slot.swarm === candidate.swarm, slot.uses == candidate.uses else { return false }
      slots[name] = nil
      return true
    }
  }

  private func update(_ name: SwarmName, _ change: (inout Slot) -> Void) {
    slots.withLock { slots in
      // Every request comes here twice, so the slot changes in place, with one lookup.
      if !slots[name, default: Slot()].apply(change) { slots[name] = nil }
    }
  }
}
