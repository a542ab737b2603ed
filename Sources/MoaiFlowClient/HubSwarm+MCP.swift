import MoaiCRDT
package import MoaiFlow

extension HubSwarm {
  package enum MCPResponse: Sendable {
    case message(StateObject)
    case problem(code: String, detail: String)
  }

  /// Sends a JSON-RPC request to the hub's MCP endpoint. The hub applies it once, however often it is retried.
  ///
  /// - Parameter wait: how long the request may wait at the hub.
  /// - Throws: if no hub responds.
  package func send(mcp message: StateValue, as agent: AgentID, wait: Duration) async throws(SwarmError) -> MCPResponse
  {
    let call = HubCall(
      .post, ["mcp"], query: [("swarm", name.description), ("agent_id", agent.description)], body: message, wait: wait,
      marks: ["jsonrpc"])
    switch try await transport.perform(call, headers: [("Idempotency-Key", transport.newID().description)]) {
    case .success(let response):
      // JSON-RPC reports an unknown tool in a successful HTTP response.
      if response.fields.optional("error") != nil, let text = await transport.versionCheck.mismatch(at: response.place)
      {
        return .problem(code: "invalid", detail: text)
      }
      return .message(response.fields.object)
    case .failure(let problem): return .problem(code: problem.code, detail: problem.detail)
    }
  }
}
