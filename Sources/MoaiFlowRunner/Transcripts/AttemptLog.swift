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
  private let folder: String
  private let transcript: CInt
  private let redactor: Redactor
  private let state: Mutex<State>

  init(_ record: AttemptRecord, in runs: AttemptFolder, redactor: Redactor) throws(WorkspaceError) {
    id = try runs.create()
    (folder, self.redactor) = (PathName.of(id, in: runs.path), redactor)
    state = Mutex(State(record: record))
    transcript = open(
      PathName.of(AttemptFolder.transcriptName, in: folder), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    guard transcript >= 0, flock(transcript, LOCK_EX) == 0 else {
      throw WorkspaceError("cannot write a transcript in \(folder)", code: errno)
    }
    update { ($0.id, $0.startedAt, $0.phaseStartedAt) = (id, AttemptLog.now, AttemptLog.now) }
  }

  deinit { close(transcript) }

  private static var now: Int64 { Int64(Date().timeIntervalSince1970 * 1_000) }

  var record: AttemptRecord { state.withLock { $0.record } }

  private func update(_ change: (inout AttemptRecord) -> Void) {
    state.withLock { state in
      let old = state.record
      change(&state.record)
      guard state.record != old else { return }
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
    let time = StateValue(Timestamp(milliseconds: AttemptLog.now).rfc3339)
    let line = Array(
      (JSONWriter.text(["time": time, "kind": StateValue(kind.rawValue), "text": StateValue(text)]) + "\n").utf8)
    state.withLock { $0.bytes += max(0, Foundation.write(transcript, line, line.count)) }
  }

  func enter(_ phase: String, isInQueue: Bool) {
    update { record in
      if record.phase != phase { (record.phase, record.phaseStartedAt) = (phase, AttemptLog.now) }
      record.queuedAt = isInQueue ? record.queuedAt ?? AttemptLog.now : nil
    }
  }

  /// Shows the usage of a turn that has not ended.
  func showRunning(_ usage: Usage) {
    let total = state.withLock { $0.settled.adding(usage) }
    update { $0.usage = total }
  }

  func charge(_ usage: Usage, isUnknown: Bool) {
    state.withLock { $0.settled = $0.settled.adding(usage) }
    showRunning(Usage())
    if isUnknown { update { $0.hasUnknownCost = true } }
  }

  /// - Parameter phase: one word for the outcome.
  func finish(_ phase: String, outcome: String, commit: ObjectID? = nil) {
    if !takeMessages().isEmpty { add(.note, "The agent had already finished, and did not receive the last message.") }
    add(.note, outcome)
    update { record in
      (record.phase, record.outcome, record.commit) = (phase, redactor.redact(outcome), commit)
      (record.endedAt, record.queuedAt) = (AttemptLog.now, nil)
    }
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

  func takeMessages() -> [String] { state.withLock { exchange(&$0.messages, with: []) } }
}

extension String {
  func prefix(bytes: Int) -> String { String(decoding: utf8.prefix(bytes), as: UTF8.self) }

  func oneLine(bytes: Int) -> String { prefix(bytes: bytes).split(whereSeparator: \.isNewline).joined(separator: " ") }
}
