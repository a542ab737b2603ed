import HTTPTypes
import MoaiFlow
import NIOCore
import Synchronization

/// The tasks that answer short requests. Each takes one request after the other, from whatever connection: to make and to remove a task
/// for each would cost a fifth more of the processor's time that a read takes.
final class ShortWorkers: Sendable {
  /// A request that came by the short way.
  struct Arrival: Sendable {
    let time: NIODeadline
    let request: ArrivedRequest
    let route: Route
    let segments: PathSegments
    let body: ByteBuffer
    /// To be called once, with the answer.
    let reply: @Sendable (WholeResponse) -> Void
  }

  private struct State {
    /// Those that wait for work, the last one to have had some at the end.
    var idle: [Inbox<Arrival>] = []
    /// The one that runs on the relay, while it waits for work.
    var relayed: Inbox<Arrival>?
    var isOver = false
  }

  /// How many may wait for work; each keeps some 8 KiB.
  private static let idleLimit = 256

  private let state = Mutex(State())
  private let streak = Mutex(WritingStreak())
  private let relay: Relay?

  /// - Parameter relay: where the writes of a ``WritingStreak`` are answered; nil: where all others are.
  init(relay: Relay?) { self.relay = relay }

  /// Has a request answered.
  ///
  /// - Returns: whether it goes on with a streak.
  func give(_ arrival: Arrival, _ hub: HubContext) -> Bool {
    guard let relay, isOfStreak(arrival) else {
      (state.withLock { $0.idle.popLast() } ?? newWorker(hub, on: nil)).give(arrival)
      return false
    }
    relay.lend { (state.withLock { $0.relayed.take() } ?? newWorker(hub, on: relay)).give(arrival) }
    return true
  }

  private func isOfStreak(_ arrival: Arrival) -> Bool {
    streak.withLock {
      $0.begin(isWrite: arrival.route.writesOneKey, bytes: arrival.body.readableBytes, at: arrival.time)
    }
  }

  private func newWorker(_ hub: HubContext, on executor: Relay?) -> Inbox<Arrival> {
    let worker = Inbox<Arrival>()
    Task(executorPreference: executor) { [self] in
      while let arrival = await worker.next() {
        let answer = await hub.answerWhole(arrival.request, by: arrival.route, arrival.segments, arrival.body)
        // Before the reply, which the next request may follow at once.
        if relay != nil {
          let hasSucceeded = answer.status.kind == .successful
          streak.withLock { $0.end(isWrite: arrival.route.writesOneKey, hasSucceeded: hasSucceeded, of: arrival.time) }
        }
        arrival.reply(answer)
        guard rest(worker, isRelayed: executor != nil) else { return }
      }
    }
    return worker
  }

  /// - Returns: false: enough others wait already.
  private func rest(_ worker: Inbox<Arrival>, isRelayed: Bool) -> Bool {
    state.withLock { state in
      guard !state.isOver, isRelayed ? state.relayed == nil : state.idle.count < ShortWorkers.idleLimit else {
        return false
      }
      if isRelayed { state.relayed = worker } else { state.idle.append(worker) }
      return true
    }
  }

  /// Lets them go. Requests that still come are answered.
  func end() {
    let waiting = state.withLock { exchange(&$0, with: State(isOver: true)) }
    for worker in waiting.idle { worker.end() }
    waiting.relayed?.end()
  }
}
