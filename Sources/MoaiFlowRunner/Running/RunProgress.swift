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
    var waitingFor: String?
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

  /// Notes why no attempt can start, unless the reason is unchanged.
  func wait(for reason: String?) {
    if state.withLock({ exchange(&$0.waitingFor, with: reason) }) != reason, let reason { note(reason) }
  }

  private func add(_ event: Event) {
    state.withLock { state in
      if state.events.count == RunProgress.eventLimit { state.events.removeFirst(RunProgress.eventLimit / 2) }
      state.events.append(event)
    }
  }
}
