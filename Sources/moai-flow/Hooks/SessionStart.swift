import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The session-start hook: tells the model its name and what it has missed.
struct SessionStart {
  /// The size of the news as JSON, in bytes. Codex accepts 2,500 tokens, and Claude Code 10,000 characters.
  private static let newsLimit = 8_192

  let session: HookSession

  /// - Parameter show: prints the text for the model. The news is marked as read only after it has returned.
  func run(show: (String) throws -> Void) async throws {
    guard try await session.hasSwarms else { return try show(greeting(nil)) }
    session.registry.bind(session.identity.agents, to: session.client)
    guard let agent = session.identity.agent, session.input.showsStartContext else { return try show(greeting(nil)) }
    let target = session.target
    do {
      let (page, held) = try await target.writingSwarm { swarm in
        let page = try await swarm.catchUp(agent, acknowledging: nil, maxBytes: SessionStart.newsLimit)
        let reservations = try await swarm.allReservations()
        return (
          page, reservations.filter { $0.agent == agent && $0.request.lease == nil && !EditReservation.isOne($0) }
        )
      }
      let news = CatchUpPrompt(page, of: agent, isRead: true, at: target.words, again: "call the tool catch_up").text
      try show([news, SessionStart.reminder(of: held)].compactMap(\.self).joined(separator: "\n\n"))
      _ = try await target.writingSwarm { try await $0.presence(of: agent).catchUp(acknowledging: page.cursor) }
    } catch SwarmError.refused(.agent(.unknown)) {
      try show(greeting(try await target.readingSwarm { try await SessionStart.overview(of: $0) }))
      guard session.client.client == .codex else { return }
      try await target.writingSwarm { try await session.registerIfServerCannot(in: $0) }
    }
  }

  private func greeting(_ overview: String?) -> String {
    let name = session.identity.agent.map { "agent \($0)" } ?? "an agent"
    // Codex's MCP server cannot name the agent, so this is the only introduction that its model gets.
    let folder =
      session.client.client == .codex && session.target.namedBy == nil ? try? session.target.namedFolder() : nil
    let place = folder.map { " in \($0.visible)" } ?? ""
    return [
      "You are \(name) of a swarm\(place). You are new to this swarm.", overview,
      "First call the catch_up tool of the MCP server \"swarm\".",
    ].compactMap(\.self).joined(separator: " ")
  }

  /// Lists reservations that the model may have forgotten. Nil if there are none.
  private static func reminder(of held: [Reservation]) -> String? {
    guard !held.isEmpty else { return nil }
    let names = held.map(\.request.summary).joined(separator: ", ")
    let shown = names.count > 500 ? String(names.prefix(500)) + "…" : names
    return "You have reserved \(shown); release what you do not need any more. reservations_list shows the handles."
  }

  private static func overview(of swarm: any SwarmTarget) async throws -> String {
    func count(_ number: Int, _ isMore: Bool, _ one: String, _ several: String) -> String {
      "\(number)\(isMore ? " or more" : "") \(number == 1 && !isMore ? one : several)"
    }
    let agents = try await swarm.agents.list(limit: 1_000)
    let living = agents.agents.count { $0.standing.health != .failed }
    let tasks = try await swarm.tasks.list(in: .ready, after: nil, limit: 100)
    let others = count(living, agents.next != nil, "other agent is", "other agents are")
    let ready = count(tasks.tasks.count, tasks.next != nil, "task is", "tasks are")
    return "\(others) active, and \(ready) ready to claim."
  }
}
