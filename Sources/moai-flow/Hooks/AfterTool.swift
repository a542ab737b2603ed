import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowHub
import MoaiFlowWorkspace

/// The hook after every tool call. It records the call as activity, reports reserved files that a shell command changed,
/// and tells the model about new messages and lost leases.
struct AfterTool {
  // Fixed sentences, so that no other agent's text enters the model's context unasked.
  static let messageNotice = "You have a new message in the swarm. Call read_inbox."
  static let lostLeaseNotice = "You no longer hold a task that you claimed. Stop working on it and call catch_up."
  /// The most files that one notice lists.
  private static let listLimit = 10

  private let session: HookSession

  init(_ session: HookSession) async throws {
    let isKnown = session.identity.agents.contains(where: session.registry.hasRunningServer)
    guard !isKnown, let holder = try await AfterTool.holder(in: session),
      session.registry.bind(session.client, toAgentInResponse: holder)
    else {
      self.session = session
      return
    }
    self.session = try HookSession(session.input, session.target)
  }

  /// The agent for which the tool call has just reserved or claimed something.
  private static func holder(in session: HookSession) async throws -> AgentID? {
    switch session.input.holderInResponse {
    case nil: return nil
    case .agent(let agent): return agent
    case .ofLease(let handle):
      return try await session.target.readingSwarm { swarm in
        let handles = MCPHandles(epoch: try await swarm.status().epoch)
        guard let token = LeaseToken(handles.expanding(handle)) else { return nil }
        let lease = try await swarm.tasks.status(of: token.task)?.record.lease
        return lease?.revision == token.revision ? lease?.agent : nil
      }
    }
  }

  /// - Parameter show: prints the text for the model, or the response that says nothing.
  func run(show: (String?) throws -> Void) async throws {
    guard let swarm = try await HookSwarm(session.target) else { return try show(nil) }
    var notices: [String] = []
    switch ToolCall(session.input) {
    case .edit(let paths): recordEdits(of: paths)
    case .shell(let command):
      session.record(.commandFinished)
      notices += try await reportChanges(by: command, in: swarm)
    case .unreadable, .other: session.record(.other)
    }
    guard let agent = session.identity.agent, swarm.isQuick else { return try show(AfterTool.text(of: notices)) }
    let cursorFile = session.registry.noticeCursorFile(of: agent)
    let concerns = try? await concerns(of: agent, since: SmallFile.text(cursorFile).flatMap { Cursor($0) }, in: swarm)
    let news =
      (concerns?.lostLeases ?? 0 > 0 ? [AfterTool.lostLeaseNotice] : [])
      + (concerns?.kinds.contains(.message) ?? false ? [AfterTool.messageNotice] : [])
    try show(AfterTool.text(of: notices + news))
    if let concerns, !news.isEmpty { SmallFile.replace(cursorFile, with: Array(concerns.cursor.description.utf8)) }
  }

  private static func text(of notices: [String]) -> String? { notices.isEmpty ? nil : notices.joined(separator: "\n") }

  private func recordEdits(of paths: [String]) {
    let files = session.target.projectRoot.map { root in
      paths.compactMap { ProjectFile($0, from: session.toolFolder, in: root) }
    }
    for event in files.flatMap({ $0.isEmpty ? nil : $0.map(ActivityLog.Event.didEdit) }) ?? [.other] {
      session.record(event)
    }
  }

  private func concerns(of agent: AgentID, since cursor: Cursor?, in swarm: HookSwarm) async throws -> AgentConcerns? {
    try await swarm.use { connection in
      do {
        return try await AgentPresence(connection: connection, agent: agent).concerns(since: cursor)
      } catch SwarmError.refused(.agent(.unknown)) {
        try await session.registerIfServerCannot(in: connection)
        return nil
      }
    }
  }

  /// Sends a message to each agent whose reserved files the command changed, and returns the notices for this session.
  private func reportChanges(by command: String, in swarm: HookSwarm) async throws -> [String] {
    guard session.shellSnapshot.exists else { return [] }
    let changes = session.shellSnapshot.changes(
      by: command, reservations: try await swarm.reservations(), writers: session.identity.writers)
    let author = try session.identity.editor ?? AgentID("moai-flow")
    var notices: [String] = []
    for (holder, conflicts) in Dictionary(grouping: changes, by: \.reservation.agent).sorted(by: { $0.key < $1.key }) {
      let more = conflicts.count - AfterTool.listLimit
      let files =
        conflicts.prefix(AfterTool.listLimit).map { StateValue($0.file.name).line }.joined(separator: ", ")
        + (more > 0 ? " and \(more) more" : "")
      let message =
        "Files that you reserved changed during a shell command of \(author): \(files). Check them before you continue."
      // A holder that only uses the command line has no mailbox.
      let sent = try? await swarm.use {
        try await MessageQueue(connection: $0, agent: author).send(to: "\(holder)", StateValue(message))
      }
      notices.append(
        "Files reserved by \(holder) changed during this command: \(files). "
          + (sent == nil ? "" : "\(holder) was notified. ")
          + "If the command changed them, agree with \(holder) on how to proceed.")
    }
    return notices
  }
}
