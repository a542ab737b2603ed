import MoaiCRDT
import MoaiFlow
import MoaiFlowRunner

/// The output of a coding-agent client: one JSON message on each line.
package enum DialogueTarget: FuzzTarget {
  package static let name = "dialogue"
  package static let words = [
    "9223372036854775807", "1e308", "-1", "null", "\"error\"", "\"id\"", "\"cancelled\"", "\n",
  ]

  package static func seeds() -> [[UInt8]] {
    [
      """
      {"type": "system", "subtype": "init", "session_id": "s"}
      {"type": "assistant", "message": {"id": "m", "usage": {"input_tokens": 9}, "content": [{"type": "tool_use", "id": "c"}]}}
      {"type": "rate_limit_event", "rate_limit_info": {"status": "rejected", "resetsAt": 1800000000}}
      {"type": "result", "is_error": true, "terminal_reason": "api_error", "total_cost_usd": 0.5, "modelUsage": {"m": {"inputTokens": 9}}}
      """,
      """
      {"id": "initialize 0", "result": {}}
      {"id": "thread/start 0", "result": {"thread": {"id": "t"}}}
      {"method": "thread/tokenUsage/updated", "params": {"threadId": "c", "tokenUsage": {"total": 1, "last": {"inputTokens": 9}}}}
      {"method": "turn/completed", "params": {"threadId": "t", "turn": {"error": {"codexErrorInfo": {"a": {"httpStatusCode": 401}}}}}}
      """,
      """
      {"id": "initialize 0", "result": {"protocolVersion": 1}}
      {"id": "session/new 0", "result": {"sessionId": "s"}}
      {"method": "session/update", "params": {"update": {"sessionUpdate": "tool_call", "toolCallId": "c", "kind": "edit"}}}
      {"method": "session/update", "params": {"update": {"sessionUpdate": "usage_update", "used": 9, "cost": {"amount": 0.5, "currency": "USD"}}}}
      {"id": 1, "method": "session/request_permission", "params": {"toolCall": {"toolCallId": "c"}, "options": []}}
      """,
    ].map { Array($0.utf8) }
  }

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    let messages = input.split(separator: 10).compactMap { try? JSONParser().parse(Array($0)) }
    let (turn, choice) = (AgentTurn(prompt: "go", folder: "/work"), AgentChoice(command: ""))
    let dialogues: [any Dialogue] = [
      ClaudeDialogue(turn, choice: choice, model: nil, hasSandbox: false),
      CodexDialogue(turn, choice: choice, model: nil, price: TokenPrice("100000,100000")),
      ACPDialogue(turn, choice: choice, model: nil, serverEnvironment: [:]),
    ]
    for var dialogue in dialogues {
      for message in messages { dialogue.receive(message) }
      let usage = dialogue.state.usage
      try Finding.unless(usage.tokens ?? 0 >= 0 && usage.microdollars ?? 0 >= 0, "a usage is negative")
    }
    return !messages.isEmpty
  }
}
