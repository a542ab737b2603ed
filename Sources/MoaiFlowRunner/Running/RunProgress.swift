package import MoaiFlow
import Synchronization

/// The current phases and recent events of a run. The runner writes it, and the command line polls it.
package final class RunProgress: Sendable {
  package struct Row: Sendable {
    package let slot: Int
    package let title: String
    package let start = ContinuousClock.now
    package var phase = ""
  }

  private struct State {
    var rows: [Int: Row] = [:]
    var events: [Event] = []
    /// The reasons for waiting that were noted since an attempt last started.
    var waitingFor: Set<String> = []
    var questions: [QuestionID] = []
    var acceptsTypedAnswers = false
    var usage = Usage()
    var hasUnknownCost = false
  }

  package struct Event: Sendable {
    package let text: String
    /// Whether the table shows the same, so that a terminal need not print it.
    package let isPhase: Bool
  }

  /// Older events are dropped if the display falls this far behind.
  private static let eventLimit = 10_000

  private let state = Mutex(State())

  package init() {}

  package var rows: [Row] { state.withLock { $0.rows.values.sorted { $0.slot < $1.slot } } }

  /// The runner's questions that wait for an answer, oldest first.
  package var openQuestions: [QuestionID] { state.withLock { $0.questions } }

  /// Whether the user can answer a question in the run's terminal.
  package var acceptsTypedAnswers: Bool {
    get { state.withLock { $0.acceptsTypedAnswers } }
    set { state.withLock { $0.acceptsTypedAnswers = newValue } }
  }

  /// What this process's agents have spent, and whether some of them did not report it.
  package var cost: (usage: Usage, isIncomplete: Bool) { state.withLock { ($0.usage, $0.hasUnknownCost) } }

  func setOpen(_ isOpen: Bool, question: QuestionID) {
    state.withLock { $0.questions = $0.questions.filter { $0 != question } + (isOpen ? [question] : []) }
  }

  func charge(_ usage: Usage, isUnknown: Bool) {
    state.withLock { ($0.usage, $0.hasUnknownCost) = ($0.usage.adding(usage), $0.hasUnknownCost || isUnknown) }
  }

  /// Returns the events since the last call.
  package func takeEvents() -> [Event] { state.withLock { exchange(&$0.events, with: []) } }

  func set(_ phase: String, of title: String, in slot: Int) {
    let isNew = state.withLock { state in
      exchange(&state.rows[slot, default: Row(slot: slot, title: title)].phase, with: phase) != phase
    }
    if isNew { add(Event(text: "[\(slot)] \(title): \(phase)", isPhase: true)) }
  }

  func clear(slot: Int) { state.withLock { $0.rows[slot] = nil } }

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
