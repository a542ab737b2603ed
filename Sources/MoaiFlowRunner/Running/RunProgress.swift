package import MoaiFlow
import Synchronization

/// The active attempts and recent events of a run. The runner writes it, and the command line polls it.
package final class RunProgress: Sendable {
  private struct State {
    var attempts: [Int: AttemptLog] = [:]
    var events: [Event] = []
    /// The reasons for waiting that were noted since an attempt last started.
    var waitingFor: Set<String> = []
    var questions: [QuestionID] = []
    var acceptsTypedAnswers = false
    var cost = Cost()
  }

  package struct Event: Sendable {
    package let text: String
    /// Whether the table shows the same, so that a terminal need not print it.
    package let isPhase: Bool
  }

  /// Older events are dropped if the display falls this far behind.
  private static let eventLimit = 10_000

  private let state = Mutex(State())
  /// Signalled whenever an attempt enters a phase or ends.
  let wakeup = Wakeup()

  package init() {}

  package var rows: [(slot: Int, record: AttemptRecord)] {
    state.withLock { $0.attempts }.sorted { $0.key < $1.key }.map { ($0, $1.record) }
  }

  /// The runner's questions that wait for an answer, oldest first.
  package var openQuestions: [QuestionID] { state.withLock { $0.questions } }

  /// Whether the user can answer a question in the run's terminal.
  package var acceptsTypedAnswers: Bool {
    get { state.withLock { $0.acceptsTypedAnswers } }
    set { state.withLock { $0.acceptsTypedAnswers = newValue } }
  }

  /// The cost of this process's finished attempts.
  package var cost: Cost { state.withLock { $0.cost } }

  func setOpen(_ isOpen: Bool, question: QuestionID) {
    state.withLock { $0.questions = $0.questions.filter { $0 != question } + (isOpen ? [question] : []) }
  }

  /// Returns the events since the last call.
  package func takeEvents() -> [Event] { state.withLock { exchange(&$0.events, with: []) } }

  /// Called when an attempt has entered a new phase.
  func show(_ log: AttemptLog, in slot: Int) {
    let record = log.record
    state.withLock { $0.attempts[slot] = log }
    add(Event(text: "[\(slot)] \(record.title): \(record.phase.rawValue)", isPhase: true))
    wakeup.signal()
  }

  func remove(slot: Int, cost: Cost) {
    state.withLock { state in
      state.attempts[slot] = nil
      state.cost = state.cost.adding(cost)
    }
    wakeup.signal()
  }

  package func note(_ text: String) { add(Event(text: text, isPhase: false)) }

  /// Shows the last lines of a failed command's output.
  func note(_ failure: CommandFailure, of subject: String) {
    let lines = BoundedLog.excerpt(of: failure.log, bytes: 1_000).split(whereSeparator: \.isNewline).suffix(8)
    guard !lines.isEmpty else { return }
    note("\(subject) \(failure.summary). Its output ends with:")
    for line in lines { note("  | \(line.split(separator: "\t").joined(separator: "  "))") }
  }

  /// Notes why no attempt can start, unless that was already noted. Nil means that one has started.
  func wait(for reason: String?) {
    guard let reason else { return state.withLock { $0.waitingFor = [] } }
    if state.withLock({ $0.waitingFor.insert(reason).inserted }) { note(reason) }
  }

  private func add(_ event: Event) {
    state.withLock { state in
      if state.events.count == RunProgress.eventLimit { state.events.removeFirst(RunProgress.eventLimit / 2) }
      state.events.append(event)
    }
  }
}
