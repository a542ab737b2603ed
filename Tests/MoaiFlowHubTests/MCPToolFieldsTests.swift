import MoaiCRDT
import MoaiFlow
import Testing

@testable import MoaiFlowHub

/// Keeps the tools' arguments and their routes' fields from drifting apart.
@Suite struct MCPToolFieldsTests {
  /// Fields of a route that its tool deliberately does not offer.
  private static let omitted: [String: Set<String>] = [
    "task_add": ["limits", "name", "not_before", "plan", "trace_context"], "task_list": ["order", "plan"],
    "wait": ["include"],
    "task_change": ["forget", "if_revision", "limits", "max_attempts", "name", "not_before", "plan", "trace_context"],
    "release": ["force"],
    "state_set": ["share", "strategy"], "state_update": ["crdt_type", "strategy"],
    "state_delete": ["base"], "state_changes": ["limit", "origins"], "state_explain": ["element", "field", "limit"],
    "state_sync": ["all", "quorum", "strategy"], "memory_store": ["persistent"],
    "propose": ["f", "fallback", "participation", "task"],
    "vote": ["signature"], "send_message": ["reply_within_ms", "routed"], "read_inbox": ["reply_to"],
    "task_claim": ["separate_files", "capability", "steps", "brief"], "reserve": ["scope"],
    "task_complete": ["ask", "checks", "tasks"], "task_fail": ["detail"], "task_release": ["after_ms"],
    "task_requeue": ["forget"],
  ]
  /// Arguments that a tool's handler uses itself.
  private static let handled: [String: Set<String>] = [
    "task_claim": ["task"], "task_complete": ["next"], "task_list": ["brief", "task"],
    "state_get": ["field", "schema", "start"], "state_update": ["conflict_id", "settle", "writes"],
    "read_inbox": ["ack", "after", "show"],
  ]

  @Test("a tool has every field of its route, and no other")
  func fieldsMatch() throws {
    for tool in MCPTool.all {
      let route = try #require(tool.route, "\(tool.name)")
      let fields = Set((route.takes ?? []).map(\.name)).union(route.query)
        .subtracting(["agent_id", "max_bytes", "at_least"])
      let arguments = Set(tool.arguments.map(\.name.string)).filter { !tool.path.contains("{\($0)}") }
      let missing = fields.subtracting(arguments).subtracting(route.query.contains("at_least") ? ["wait_ms"] : [])
      #expect(missing == Self.omitted[tool.name] ?? [], "\(tool.name) lacks \(missing.sorted())")
      let extra = arguments.subtracting(fields)
      #expect(extra == Self.handled[tool.name] ?? [], "the route of \(tool.name) lacks \(extra.sorted())")
    }
  }
}
