import MoaiCRDT
import MoaiFlow

/// Tracks the threads of Codex's subagents, and the results that the main agent has not read.
///
/// Codex does not wake an idle agent when a subagent finishes. It delivers the result after the agent's next tool call.
struct CodexSubagents: Sendable {
  private struct Subagent: Sendable {
    var name: String?
    var isWorking = true
    var turnID: StateValue?
    /// Its last message, or the error that ended its turn.
    var result: String?
  }

  /// The subagents, by the IDs of their threads.
  private var threads: [String: Subagent] = [:]
  private var unread: Set<String> = []

  var areWorking: Bool { threads.values.contains { $0.isWorking } }

  /// The parameters of `turn/interrupt` for each running turn.
  var runningTurns: [StateValue] {
    threads.keys.sorted().compactMap { thread -> StateValue? in
      guard let turnID = threads[thread]?.turnID else { return nil }
      let parameters: StateValue = ["threadId": StateValue(thread), "turnId": turnID]
      return parameters
    }
  }

  /// The subagent counts as working from now on, because its first turn may start after its parent's turn has ended.
  mutating func didSpawn(_ thread: String, name: String?) {
    threads[thread, default: Subagent()].name = name
  }

  mutating func turnDidStart(_ turnID: StateValue, in thread: String) {
    let name = threads[thread]?.name
    threads[thread] = Subagent(name: name, turnID: turnID)
  }

  mutating func turnDidEnd(_ turn: StateValue, in thread: String) {
    threads[thread]?.isWorking = false
    threads[thread]?.turnID = nil
    if let error = turn.at("error", "message").stringValue { record("It failed: \(error)", from: thread) }
  }

  mutating func record(_ result: String, from thread: String) {
    threads[thread]?.result = String(decoding: result.utf8.prefix(RunnerLimits.promptExcerpt), as: UTF8.self)
    unread.insert(thread)
  }

  mutating func mainToolCallDidEnd() { unread = [] }

  mutating func mainTurnDidEnd() { unread.formUnion(threads.filter { $0.value.isWorking }.keys) }

  /// Returns a paragraph for each unread result, and marks the results as read.
  mutating func takeReports() -> [String] {
    let finished = exchange(&unread, with: []).sorted()
    return finished.compactMap { thread -> String? in
      guard let subagent = threads[thread] else { return nil }
      let result = subagent.result ?? "It sent no message."
      return "The subagent \(subagent.name ?? thread) has ended its turn:\n\(result)"
    }
  }
}
