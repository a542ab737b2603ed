import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowHub
import Synchronization

/// Forwards one agent's tool calls to the hub.
///
/// Each call names a conversation, whose earlier responses have all reached the model. The hub's diffs build on them.
final class ToolCallRelay: Sendable {
  private let swarm: HubSwarm
  private let agent: AgentID
  private let requests: MCPPendingRequests
  private let conversation = Mutex(UUID())

  init(to swarm: HubSwarm, as agent: AgentID, requests: MCPPendingRequests) {
    self.swarm = swarm
    self.agent = agent
    self.requests = requests
  }

  /// Call it if the model may not know the earlier responses.
  func startConversation() { conversation.withLock { $0 = UUID() } }

  func call(_ tool: MCPTool, with arguments: StateValue) async -> StateObject {
    let wait = Duration.milliseconds(tool.wait(arguments.objectValue ?? .empty))
    let name = "\(conversation.withLock { $0 })/\(requests.droppedResponses)"
    let failure: MCPFailure
    do throws(SwarmError) {
      switch try await swarm.send(
        mcp: MCPRelay.message(calling: tool, with: arguments, in: name), as: agent, wait: wait)
      {
      case .message(let response): return MCPRelay.result(in: response)
      case .problem(let code, let detail): failure = MCPFailure(code: code, detail: detail)
      }
    } catch {
      failure = MCPFailure(
        code: "unreachable", detail: "\(error); the request may have been applied, so check before you retry")
    }
    // The hub repeats the diffs of a wait until the model passes its handle.
    if wait == .zero { startConversation() }
    return failure.result()
  }
}
