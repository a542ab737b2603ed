import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowHub
import MoaiFlowWorkspace

/// Makes an agent's tool calls agree with the edit reservations that the guard takes.
///
/// The hub sees an ``EditReservation`` only as a name. Without this type, `reserve` would grant a file that another session
/// is editing, and a finished task's files would stay blocked for the next agent.
struct ToolEditReservations: Sendable {
  let agent: AgentID
  let swarm: HubSwarm
  let registry: SessionRegistry
  let root: @Sendable () -> String?

  func call(_ tool: MCPTool, with arguments: StateValue, by relay: MCPServer.CallTool) async -> StateObject {
    if tool.editEffect == .reservesFiles { return await reserve(tool, with: arguments, by: relay) }
    let result = await relay(tool, arguments)
    if tool.editEffect == .endsTask, result["isError"] == false {
      let reservations = (try? await swarm.allReservations()) ?? []
      try? await swarm.release(reservations.filter { $0.agent == agent && EditReservation.isOne($0) })
    }
    return result
  }

  private func reserve(_ tool: MCPTool, with arguments: StateValue, by relay: MCPServer.CallTool) async -> StateObject {
    let texts = arguments["files"]?.arrayValue?.compactMap(\.stringValue) ?? []
    let patterns = texts.prefix(ReservationRequest.thingLimit).compactMap { try? FilePattern($0) }
    guard !patterns.isEmpty, let root = root(), let body = arguments.objectValue,
      let edits = try? await swarm.allReservations().filter(EditReservation.isOne)
    else { return await relay(tool, arguments) }
    func isWanted(_ file: ProjectFile) -> Bool { patterns.contains { $0.matches(file.name) } }
    let aliases = registry.possibleAliases(of: agent)
    // Asking for these names too makes the hub refuse, or wait, as for any other conflict.
    let blocked = edits.filter { $0.agent != agent && !aliases($0.agent) }
      .compactMap { EditReservation.files(heldBy: $0, in: root).first(where: isWanted) }
    var arguments = arguments
    if !blocked.isEmpty {
      let names = body["names"]?.arrayValue ?? []
      let room = max(0, ReservationRequest.thingLimit - names.count - texts.count)
      let added = blocked.prefix(room).map { StateValue(EditReservation.name(of: $0)) }
      arguments = .object(body.setting("names", to: .array(names + added)))
    }
    let result = await relay(tool, arguments)
    if result["isError"] == true, let text = result["content"]?.arrayValue?.first?["text"]?.stringValue {
      return result.setting(
        "content", to: [["type": "text", "text": StateValue(EditReservation.showingFiles(in: text))]])
    } else {
      // The new reservation replaces these, so that releasing it frees the files.
      let replaced = edits.filter {
        let files = EditReservation.files(heldBy: $0, in: root)
        return $0.agent == agent && !files.isEmpty && files.allSatisfy(isWanted)
      }
      try? await swarm.release(replaced)
    }
    return result
  }
}
