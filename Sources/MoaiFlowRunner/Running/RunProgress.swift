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
    /// The failures whose output has been shown.
    var shownFailures: Set<String> = []
  }

  /// The meaning of a line. A terminal shows it as a color.
  package enum Tone: Sendable { case plain, success, warning, failure, detail }

  package struct Event: Sendable {
    package let text: String
    package var tone = Tone.plain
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

  package func note(_ text: String, tone: Tone = .plain) { add(Event(text: text, tone: tone, isPhase: false)) }

  /// Shows a part of a failed command's output. Later rounds and attempts that fail in the same way show nothing.
  func note(_ failure: CommandFailure, of subject: String) {
    let reason = failure.reason(about: subject)
    let lines = CommandOutput.excerpt(of: failure)
    guard !lines.isEmpty else { return }
    let isNew = state.withLock { state in
      if state.shownFailures.count == RunProgress.eventLimit { state.shownFailures = [] }
      return state.shownFailures.insert(reason).inserted
    }
    guard isNew else { return }
    note("\(reason). From its output:", tone: .warning)
    for line in lines + ["  The whole output is in \(failure.log)"] { note(line, tone: .detail) }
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

extension AttemptPhase {
  package var tone: RunProgress.Tone {
    switch state {
    case .completed: .success
    case .failed: .failure
    case .blocked, .needsApproval, .paused, .stopped: .warning
    case .queued: .detail
    case .working: .plain
    }
  }
}
