import MoaiFlow
import Synchronization

/// What hubs tell each other: it takes a while, and some of it is lost.
final class SimulatedTalk: Sendable {
  struct Party: Neighbours {
    let number: Int
    let talk: SimulatedTalk
    let disk: SimulatedDisk

    func send(_ message: [UInt8]) {
      let (delay, isLost) = disk.faults.withLock { ($0.random.below(50), $0.random.below(10) == 0) }
      guard !isLost, !disk.isPartitioned(number) else { return }
      Task {
        await SimulatedClock().pass(delay)
        for listener in talk.listeners.withLock({ $0 })
        where listener.party != number && !disk.isPartitioned(listener.party) {
          listener.stream.yield(message)
        }
      }
    }

    func messages() -> AsyncStream<[UInt8]> {
      let (messages, stream) = AsyncStream.makeStream(of: [UInt8].self)
      talk.listeners.withLock { $0.append((number, stream)) }
      return messages
    }
  }

  private let listeners = Mutex<[(party: Int, stream: AsyncStream<[UInt8]>.Continuation)]>([])

  /// A process has died.
  func leave(_ party: Int) {
    let left = listeners.withLock { listeners in
      defer { listeners.removeAll { $0.party == party } }
      return listeners.filter { $0.party == party }
    }
    for listener in left { listener.stream.finish() }
  }
}
