import MoaiCRDT
package import MoaiFlow

/// How the stdio server forwards a tool call: as one `tools/call` message to the hub's `/mcp`, with a mark in `_meta`.
///
/// The mark changes two things. The hub leaves the agent's heartbeats and leases to the stdio server. It also responds
/// with 503 after a transient failure, so that the HTTP client retries or fails over.
package enum MCPRelay {
  private static let mark = "moai-flow/relayed"
  private static let conversationField = "moai-flow/conversation"

  /// - Parameter conversation: must change whenever the model may have missed a response.
  package static func message(calling tool: MCPTool, with arguments: StateValue, in conversation: String) -> StateValue
  {
    let meta = StateObject.empty.setting(UTF8String(mark), to: true)
      .setting(UTF8String(conversationField), to: StateValue(conversation))
    // The hub reverses `visible`, as it does for every client.
    let params: StateValue = ["name": StateValue(tool.name), "arguments": arguments.visible, "_meta": .object(meta)]
    return ["jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params]
  }

  /// The tool's result in the hub's response.
  package static func result(in response: StateObject) -> StateObject {
    if let result = response["result"]?.objectValue { return result }
    let detail = response["error"]?["message"]?.stringValue ?? "the hub's response has no result"
    return MCPFailure(code: "invalid", detail: detail).result()
  }

  static func isRelayed(_ message: StateValue) -> Bool { message["params"]?["_meta"]?[mark] == true }

  static func conversation(of message: StateValue) -> String? {
    message["params"]?["_meta"]?[conversationField]?.stringValue
  }
}
