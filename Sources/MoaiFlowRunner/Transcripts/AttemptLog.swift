import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace
import Synchronization

/// Writes the record and the transcript of an active attempt, and holds the messages that wait for its agent.
///
/// A failed write is ignored. The supervisor reports a full disk, and the work does not depend on these files.
final class AttemptLog: Sendable {
  private struct State {
    var record: AttemptRecord
    /// The usage of the turns that have ended.
    var settled = Usage()
    var bytes = 0
    var messages: [String] = []
    var latestMessages: [String] = []
  }

  let id: String
  private let folder: String?
  private let transcript: CInt
  private let slot: Int
  private let redactor: Redactor
  private let progress: RunProgress
  private let state: Mutex<State>

  /// - Parameter attempts: nil for work without an agent, which appears only in the terminal.
  init(
    _ record: AttemptRecord, on worker: Worker, in attempts: AttemptFolder?, progress: RunProgress,
    secrets: [String] = []
  )
    throws(WorkspaceError)
  {
    let id = try attempts?.create() ?? ""
    self.id = id
    self.progress = progress
    folder = attempts.map { PathName.of(id, in: $0.path) }
    slot = worker.slot.number
    redactor = Redactor(secrets: worker.project.redactor.secrets + secrets)
    state = Mutex(State(record: record))
    let path = folder.map { PathName.of(AttemptFolder.transcriptName, in: $0) } ?? "/dev/null"
    transcript = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    guard transcript >= 0, folder == nil || flock(transcript, LOCK_EX) == 0 else {
      throw WorkspaceError("cannot write \(path)", code: errno)
    }
    update { record in
      record.id = id
      record.runner = worker.agent.description
      record.startedAt = RunnerState.now
      record.phaseStartedAt = record.startedAt
    }
  }

  deinit { close(transcript) }

  var record: AttemptRecord { state.withLock { $0.record } }

  private func update(_ change: (inout AttemptRecord) -> Void) {
    state.withLock { state in
      let old = state.record
      change(&state.record)
      guard state.record != old, let folder else { return }
      try? PrivateFiles.write(
        JSONWriter.text(state.record.json).utf8, to: PathName.of(AttemptFolder.recordName, in: folder))
    }
  }

  func add(_ kind: TranscriptEntry.Kind, _ text: String) {
    // Past the limit, only the runner's notes are kept. Their number is bounded by the rounds.
    let isFull = state.withLock { $0.bytes > RunnerLimits.transcriptBytes }
    guard !isFull || kind == .denied || kind == .note && state.withLock({ $0.bytes < 2 * RunnerLimits.transcriptBytes })
    else { return }
    let text = redactor.redact(text)
    if kind == .denied { update { if $0.denied.count < 20 { $0.denied.append(text.oneLine(bytes: 200)) } } }
    guard !isFull || kind == .note else { return }
    let limit = kind == .diff ? RunnerLimits.transcriptDiff : RunnerLimits.transcriptEntry
    let omitted = text.utf8.count - limit
    write(kind, omitted > 0 ? text.prefix(bytes: limit) + "\n[\(omitted) bytes omitted]" : text)
    if !isFull, state.withLock({ $0.bytes > RunnerLimits.transcriptBytes }) {
      write(.note, "The transcript has reached its size limit. Further output is omitted.")
    }
  }

  private func write(_ kind: TranscriptEntry.Kind, _ text: String) {
    let time = StateValue(Timestamp(milliseconds: RunnerState.now).rfc3339)
    let line = Array(
      (JSONWriter.text(["time": time, "kind": StateValue(kind.rawValue), "text": StateValue(text)]) + "\n").utf8)
    state.withLock { $0.bytes += max(0, Foundation.write(transcript, line, line.count)) }
  }

  func enter(_ phase: AttemptPhase) {
    guard record.phase != phase else { return }
    update { record in
      record.phase = phase
      record.phaseStartedAt = RunnerState.now
      record.queuedAt = phase.isInQueue ? record.queuedAt ?? RunnerState.now : nil
    }
    progress.show(self, in: slot)
  }

  /// Removes the attempt from the terminal.
  func hide() { progress.remove(slot: slot, cost: record.cost) }

  /// Shows the usage of a turn that has not ended.
  func showRunning(_ usage: Usage) {
    let total = state.withLock { $0.settled.adding(usage) }
    update { $0.cost.usage = total }
  }

  func charge(_ usage: Usage, isUnknown: Bool) {
    state.withLock { $0.settled = $0.settled.adding(usage) }
    showRunning(Usage())
    if isUnknown { update { $0.cost.isIncomplete = true } }
  }

  func finish(_ phase: AttemptPhase, outcome: String, commit: ObjectID? = nil) {
    if !takeMessages().isEmpty { add(.note, "The agent had already finished, and did not receive the last message.") }
    add(.note, outcome)
    update { record in
      record.phase = phase
      record.outcome = redactor.redact(outcome)
      record.commit = commit
      if commit != nil { record.savedAs = nil }
      record.endedAt = RunnerState.now
      record.queuedAt = nil
    }
    hide()
  }

  // MARK: Messages

  func queue(_ text: String, from sender: AgentID) {
    let message = "Message from \(sender): \(text.prefix(bytes: RunnerLimits.promptExcerpt))"
    let isQueued = state.withLock { state in
      guard state.messages.count < RunnerLimits.waitingMessages else { return false }
      state.messages.append(message)
      state.latestMessages = state.latestMessages.suffix(4) + [message]
      return true
    }
    if isQueued { add(.message, message) } else { add(.note, "Too many messages are waiting. One was dropped.") }
  }

  /// The last five messages, also if the agent has received them.
  var latestMessages: [String] { state.withLock { $0.latestMessages } }

  var hasWaitingMessages: Bool { state.withLock { !$0.messages.isEmpty } }

  func takeMessages() -> [String] { state.withLock { exchange(&$0.messages, with: []) } }
}
