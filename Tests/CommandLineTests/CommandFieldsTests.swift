import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

/// Keeps the commands' options and their routes' fields from drifting apart. `TaskFieldOptionsTests` covers adding and
/// changing tasks.
@Suite(.processes) struct CommandFieldsTests {
  /// The command for a route, and its option for each field that has another name. A dash marks a deliberate omission.
  private static let commands: [(route: String, command: String, options: [String: String])] = [
    (
      "put agents/{agent}", "agents register",
      ["capabilities": "capability", "heartbeat_interval_ms": "interval", "public_key": "key"]
    ),
    ("post agents/{agent}/heartbeat", "agents heartbeat", ["busy_for_ms": "busy"]),
    ("post agents/{agent}/catch-up", "catch-up", [:]),
    ("post agents/{agent}/inbox/receive", "inbox", ["max": "limit", "visibility_ms": "hidden", "reply_to": "-"]),
    ("post messages", "send", [:]),
    (
      "post proposals", "propose",
      ["electorate": "elector", "f": "faults", "on_approval": "write", "options": "option", "task": "-"]
    ),
    ("post proposals/{proposal}/votes", "vote", ["signature": "key", "vote": "choice"]),
    ("post questions", "ask", ["choices": "choice", "on_answer": "-", "name": "-", "task": "-"]),
    ("post questions/{question}/answer", "answer", ["change_hash": "-"]),
    ("post reservations", "reserve", ["names": "name", "purpose": "for", "scope": "-"]),
    ("post reservations/release", "release", [:]),
    ("put state/{state_key}", "state set", ["crdt_type": "type"]),
    ("post tasks/claim", "tasks claim", ["separate_files": "-", "capability": "-", "steps": "-", "brief": "-"]),
    ("post tasks/{task}/renew", "tasks renew", [:]),
    (
      "post tasks/{task}/complete", "tasks complete",
      ["ask": "-", "checks": "-", "messages": "tell", "tasks": "-", "writes": "write"]
    ),
    ("post tasks/{task}/fail", "tasks fail", ["after_ms": "in", "detail": "-", "retry": "no-retry"]),
    ("post rewind", "state rewind", ["author": "-", "last": "-", "state_key": "-"]),
    ("post skip", "skip", ["dry_run": "yes"]),
  ]

  @Test("a command has an option or an argument for every field of its route")
  func everyField() throws {
    let hub = try HubProcess()
    let paths = try hub("GET", "/openapi.json").json()["paths"]
    for (route, command, options) in Self.commands {
      let parts = route.split(separator: " ").map(String.init)
      let body = paths?["/v1/swarms/{swarm}/" + parts[1]]?[parts[0]]?["requestBody"]?["content"]?["application/json"]
      let fields = try #require(body?["schema"]?["properties"]?.objectValue, "\(route)").fields.map(\.name.string)
      let help = try hub.moai.run(command.split(separator: " ").map(String.init) + ["--help"]).output
      let words = Set(help.matches(of: /\n  (?:-\w, )?(?:--|<)([a-z-]+)/).map { String($0.1) })
      for field in fields where field != "agent_id" && options[field] != "-" {
        let option = options[field] ?? field.replacing(/_ms$/, with: "").replacing("_", with: "-")
        #expect(words.contains(option), "moai-flow \(command) has no option for \(field)")
      }
    }
  }
}
