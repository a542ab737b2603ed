import Dispatch
import Synchronization
import Testing

@testable import MoaiFlowNATS

/// Nobody waits for the library of NATS while it may be looking for a server.
struct NATSOutboxTests {
  private final class Calls: Sendable {
    let made = Mutex<[Int]>([])
  }

  private let calls = Calls()

  @Test("while the servers are heard, a call is made at once")
  func heard() {
    NATSOutbox(trust: .seconds(600)).pass { [calls] in calls.made.withLock { $0.append(1) } }
    #expect(calls.made.withLock { $0 } == [1])
  }

  @Test("while they are silent, a call that is stuck holds up nobody, and those behind it keep their order")
  func silent() {
    let (outbox, lock) = (NATSOutbox(trust: .zero), DispatchSemaphore(value: 0))
    outbox.pass { _ = lock.wait(timeout: .now() + 30) }
    for number in 1...100 { outbox.pass { [calls] in calls.made.withLock { $0.append(number) } } }
    #expect(calls.made.withLock { $0 } == [])
    lock.signal()
    outbox.drain()
    #expect(calls.made.withLock { $0 } == Array(1...100))
  }
}
