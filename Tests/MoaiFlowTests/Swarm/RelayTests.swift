import Dispatch
import MoaiFlowTesting
import Synchronization
import Testing

@testable import MoaiFlow

/// A thread that is lent runs what it wakes, and is given back.
@Suite(.patience) struct RelayTests {
  /// What has happened, in order.
  private final class Notes: Sendable {
    private let words = Mutex<[String]>([])
    var all: [String] { words.withLock { $0 } }
    func add(_ word: String) { words.withLock { $0.append(word) } }
  }

  private actor Other {
    func visit() {}
  }

  private let notes = Notes()

  @Test("what is woken has run when the thread comes back, through actors and with what it wakes in turn")
  func lent() {
    let relay = Relay(loan: .seconds(600))
    relay.lend {
      Task(executorPreference: relay) { [notes] in
        await Other().visit()
        Task(executorPreference: relay) { notes.add("third") }
        notes.add("second")
      }
      notes.add("first")
    }
    #expect(notes.all == ["first", "second", "third"])
  }

  @Test("what is woken while no thread is lent runs all the same")
  func notLent() async {
    #expect(await Task(executorPreference: Relay(loan: .zero)) { 7 }.value == 7)
  }

  @Test("a thread whose loan is over leaves the rest to another")
  func givenBack() async {
    let (relay, isBack) = (Relay(loan: .zero), DispatchSemaphore(value: 0))
    @Sendable func untilBack() -> Bool { isBack.wait(timeout: .now() + 30) == .success }
    var rest: Task<Bool, Never>?
    relay.lend {
      Task(executorPreference: relay) { [notes] in notes.add("first") }
      rest = Task(executorPreference: relay) { untilBack() }
    }
    #expect(notes.all == ["first"])
    isBack.signal()
    #expect(await rest?.value == true)
  }

  @Test("of threads that are lent at once, one at a time runs jobs, and none is lost")
  func manyLenders() async {
    let relay = Relay(loan: .microseconds(20))
    let inside = TestTime()
    let tasks = Mutex<[Task<Int64, Never>]>([])
    DispatchQueue.concurrentPerform(iterations: 5_000) { _ in
      relay.lend {
        let task = Task(executorPreference: relay) {
          defer { inside.now = 0 }
          return inside.next()
        }
        tasks.withLock { $0.append(task) }
      }
    }
    var most: Int64 = 0
    for task in tasks.withLock({ $0 }) { most = max(most, await task.value) }
    #expect(most == 1)
  }

  @Test("only the shared relay is known to its tasks")
  func current() async {
    #expect(Relay.current == nil)
    #expect(await Task(executorPreference: Relay.shared) { Relay.current === Relay.shared }.value)
    #expect(await Task(executorPreference: Relay(loan: .zero)) { Relay.current == nil }.value)
  }

  @Test("a swarm appends on the relay for who writes there, and not for who has come meanwhile")
  func appending() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    let note: @Sendable () -> Void = { [notes] in notes.add(Relay.current == nil ? "elsewhere" : "on the relay") }
    bench.journal.appendGate.close()
    await Task(executorPreference: Relay.shared) { await swarm.tick(whenApplied: note) }.value
    await bench.journal.appendGate.untilHeld()
    await swarm.tick(whenApplied: note)
    bench.journal.appendGate.open()
    await swarm.until(writing: false)
    #expect(notes.all == ["on the relay", "elsewhere"])
  }
}

extension Swarm {
  fileprivate func tick(whenApplied: @escaping @Sendable () -> Void) {
    step { $0.accept($0.entry(.journal(.tick))) { _ in whenApplied() } }
  }
}
