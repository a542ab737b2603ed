import Dispatch
import Foundation
import MoaiFlow
import MoaiFlowRunner
import Synchronization

/// Shows a run: a live table on a terminal, and one line for each change elsewhere.
struct RunDisplay {
  private let progress: RunProgress
  /// With `--json`, standard output is reserved for the result, and the progress goes to standard error.
  private let output: OutputOptions
  private var table = LiveTable()

  /// Shows the progress while `body` runs.
  ///
  /// The first SIGINT, SIGTERM or SIGHUP calls `interrupt`. A later SIGINT or SIGTERM exits at once. The supervisors
  /// then kill the agents, and the next run saves their work.
  static func showing<Result: Sendable>(
    _ progress: RunProgress, output: OutputOptions, interrupt: @escaping @Sendable () -> Void,
    _ body: () async throws -> Result
  ) async rethrows -> Result {
    let isInterrupted = Mutex(false)
    // A run continues if its output is closed.
    signal(SIGPIPE, SIG_IGN)
    // Under nohup, SIGHUP is already ignored and must stay so.
    let numbers = [SIGINT, SIGTERM, SIGHUP].filter { number in
      let wasIgnored = unsafeBitCast(signal(number, SIG_IGN), to: Int.self) == unsafeBitCast(SIG_IGN, to: Int.self)
      return number != SIGHUP || !wasIgnored
    }
    let sources = numbers.map { number in
      let source = DispatchSource.makeSignalSource(signal: number, queue: .global())
      source.setEventHandler {
        if isInterrupted.withLock({ exchange(&$0, with: true) }) {
          // Closing a terminal sends SIGHUP twice: from the shell, and from the kernel when the shell exits.
          if number == SIGHUP { return }
          _exit(128 + number)
        }
        progress.note("Stopping and saving the work. Press Ctrl-C again to exit immediately.")
        interrupt()
      }
      source.resume()
      return source
    }
    defer { for source in sources { source.cancel() } }

    // Writing blocks while the terminal or the pipe is paused, so it needs its own thread.
    let (finished, drawn) = (DispatchSemaphore(value: 0), AsyncStream<Never>.makeStream())
    Thread.detachNewThread {
      var display = RunDisplay(progress: progress, output: output)
      while finished.wait(timeout: .now() + .milliseconds(100)) == .timedOut { try? display.draw() }
      try? display.draw()
      try? display.table.clear()
      drawn.continuation.finish()
    }
    func finish() async {
      finished.signal()
      for await _ in drawn.stream {}
    }
    do {
      let result = try await body()
      await finish()
      return result
    } catch {
      await finish()
      throw error
    }
  }

  private mutating func draw() throws {
    if output.json {
      for event in progress.takeEvents() { Terminal.writeError(event.text.harmless) }
      return
    }
    let events = progress.takeEvents().filter { !($0.isPhase && Terminal.isInteractive) }
    let rows = progress.rows
    if !events.isEmpty || rows.isEmpty { try table.clear() }
    for event in events {
      // A line break in an agent's text must not start a line that looks like the runner's own.
      let lines = event.text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
      try Terminal.write(event.tone.styled(lines.map { String($0).harmless }.joined(separator: "\n  | ")))
    }
    guard Terminal.isInteractive, !rows.isEmpty else { return }
    try table.show(lines: RunDisplay.liveLines(of: rows.map(\.record)))
  }

  /// One line for each attempt: its task, its phase, its time and its cost so far.
  private static func liveLines(of records: [AttemptRecord]) -> [String] {
    var table = TextTable("TASK", "TITLE", "PHASE", "ELAPSED", "COST")
    // The other columns and the gaps take up to 32 columns.
    let room = max(10, Terminal.width - 32 - records.reduce(5) { max($0, $1.phase.rawValue.count) })
    for record in records {
      let seconds = max(0, TimeText.now - record.startedAt) / 1_000
      table.add([
        record.taskNumber.map(String.init) ?? "-", record.title.harmless.cut(to: room), record.phase.rawValue,
        "\(seconds / 60):\(seconds % 60 < 10 ? "0" : "")\(seconds % 60)", record.cost.isKnown ? "\(record.cost)" : "",
      ])
    }
    let tones = [RunProgress.Tone.plain] + records.map(\.phase.tone)
    return zip(tones, table.lines(isInteractive: true, width: Terminal.width)).map { $0.styled($1) }
  }
}

extension RunProgress.Tone {
  func styled(_ text: String) -> String {
    switch self {
    case .plain: text
    case .success: Terminal.coloured(text, .green)
    case .warning: Terminal.coloured(text, .yellow)
    case .failure: Terminal.coloured(text, .red)
    case .detail: Terminal.dimmed(text)
    }
  }
}
